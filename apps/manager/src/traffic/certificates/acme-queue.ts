/**
 * Processes the names that need an ACME order or a renewal check, a few at a time. A new queue is created when the
 * leader or the ACME settings change.
 */
import { AcmeClient } from '#libs/acme';
import type { Log } from '#libs/log';
import { renewalIdOf } from '#libs/pki';
import { createHash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { NameOrder, type OrderContext } from './acme-order.js';
import { dueWork, keepsMoving, lookupDelayMs, moveCheckDelayMs, renewalIn } from './acme-schedule.js';
import { certificateTable, orderTable } from './certificate-tables.js';
import { lookUp } from './preflight.js';

const workersMax = 8;
const renewalCheckRetryMs = 3_600_000;

export class AcmeQueue {
  readonly #context: OrderContext;
  readonly #log: Log;
  readonly #stopped = new AbortController();
  #names: ReadonlySet<string> = new Set();
  /** A stack: the last name is processed next. */
  #waiting: string[] = [];
  readonly #running = new Map<string, Promise<void>>();
  /**
   * Names that could not be ordered. Kept in memory, because thousands of names without DNS records would otherwise
   * cause constant writes to the store.
   */
  readonly #postponed = new Map<
    string,
    { count: number; untilMs: number; orderVersion: number | undefined }
  >();

  constructor(context: Omit<OrderContext, 'client' | 'signal'>, log: Log) {
    const { signal } = this.#stopped;
    setMaxListeners(0, signal);
    this.#context = { ...context, signal, client: new AcmeClient(context.settings, signal) };
    this.#log = log;
  }

  get settingsVersion(): number {
    return this.#context.settings.version;
  }

  /** `names` is the full set of names that should have an ACME certificate. */
  update(names: ReadonlySet<string>): void {
    this.#names = names;
    for (const name of this.#postponed.keys()) if (!names.has(name)) this.#postponed.delete(name);
    this.startDueWork();
  }

  startDueWork(): void {
    const { store, settings, clock } = this.#context;
    const [view, nowMs] = [store.view(), clock.nowMs()];
    const due = [...this.#names].filter(
      (name) => !this.#isPostponed(name) && dueWork(view, settings, name, nowMs) !== undefined,
    );
    // Renewals come first, then new names, and last those that failed before.
    const rankOf = (name: string): number =>
      certificateTable.find(view, 'acmeName', name)
        ? 2
        : Number(orderTable.rows(view).get(name)?.error === undefined);
    this.#waiting = [0, 1, 2].flatMap((rank) => due.filter((name) => rankOf(name) === rank));
    this.#startWorkers();
  }

  isRunning(name: string): boolean {
    return this.#running.has(name);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.update(new Set());
    await Promise.all(this.#running.values());
  }

  #startWorkers(): void {
    while (this.#running.size < workersMax && this.#waiting.length > 0) {
      const name = this.#waiting.pop()!;
      if (this.#running.has(name)) continue;
      const work = this.#work(name).catch((error: unknown) => {
        if (this.#stopped.signal.aborted) return;
        this.#postpone(name);
        this.#log('warn', 'cannot store the state of a certificate order', { name, error });
      });
      this.#running.set(
        name,
        work.then(() => {
          this.#running.delete(name);
          this.#startWorkers();
        }),
      );
    }
  }

  async #work(name: string): Promise<void> {
    const { store, settings, clock } = this.#context;
    const due = dueWork(store.view(), settings, name, clock.nowMs());
    if (due === 'ask-about-renewal') await this.#askAboutRenewal(name);
    else if (due !== undefined) await this.#order(name, due === 'order-if-moved');
  }

  async #order(name: string, onlyIfMoved: boolean): Promise<void> {
    const { resolver, dns } = this.#context.settings;
    const order = new NameOrder(name, this.#context);
    if (!order.isPossible) return;
    // A wildcard has no address of its own.
    const lookup = name.startsWith('*.') ? undefined : await lookUp(name, resolver);
    const failedAddresses = order.row?.failedAddresses;
    if (onlyIfMoved && failedAddresses !== undefined) {
      if (!lookup?.addresses || failedAddresses.includes(lookup.addresses))
        return this.#postpone(name, moveCheckDelayMs(failedAddresses));
      // The CA may still have the old address cached, so restart the backoff from the shortest delay.
      await order.save({ retryAtMs: 0, ...(!keepsMoving(failedAddresses) && { failures: 0 }) });
    }
    if (lookup?.problem !== undefined && dns === undefined) {
      if (order.row?.error !== lookup.problem)
        await order.save({ error: lookup.problem, challenge: undefined });
      return this.#postpone(name);
    }
    this.#postponed.delete(name);
    const error = await order.attempt(lookup?.addresses);
    if (error !== undefined) this.#log('warn', 'cannot get a certificate', { name, error });
    if (order.row?.failedAddresses) this.#postpone(name, moveCheckDelayMs(order.row.failedAddresses));
  }

  /** Without `delayMs`, the delay grows with each consecutive postponement. */
  #postpone(name: string, delayMs?: number): void {
    const count = delayMs === undefined ? (this.#postponed.get(name)?.count ?? 0) + 1 : 0;
    const untilMs = this.#context.clock.nowMs() + (delayMs ?? lookupDelayMs(count));
    this.#postponed.set(name, { count, untilMs, orderVersion: this.#orderVersion(name) });
  }

  /** `enxame gateway retry` ends a postponement by changing the order. */
  #isPostponed(name: string): boolean {
    const { untilMs = 0, orderVersion } = this.#postponed.get(name) ?? {};
    return this.#context.clock.nowMs() < untilMs && orderVersion === this.#orderVersion(name);
  }

  #orderVersion(name: string): number | undefined {
    return orderTable.rows(this.#context.store.view()).get(name)?.version;
  }

  async #askAboutRenewal(name: string): Promise<void> {
    const { store, client, clock, signal } = this.#context;
    const certificate = certificateTable.find(store.view(), 'acmeName', name)!;
    const { checkAtMs: _, ...acme } = certificate.acme!;
    let times = {};
    try {
      const id = await renewalIdOf(certificate.pem);
      const window = id === undefined ? undefined : await client.renewalWindow(id);
      // Derive a fixed fraction from the ID: a new random one at every check would favour the start of the window.
      const fraction = createHash('sha256').update(certificate.id).digest().readUInt32BE() / 2 ** 32;
      if (window !== undefined) times = renewalIn(window, certificate, { nowMs: clock.nowMs(), fraction });
    } catch (error) {
      signal.throwIfAborted();
      this.#log('warn', 'cannot ask the CA when to renew a certificate', { name, error });
      times = { checkAtMs: clock.nowMs() + renewalCheckRetryMs };
    }
    const current = certificateTable.rows(store.view()).get(certificate.id);
    if (current) await store.propose([certificateTable.patch(current, { acme: { ...acme, ...times } })]);
  }
}
