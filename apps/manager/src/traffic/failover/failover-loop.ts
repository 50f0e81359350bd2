/** Probes the gateways, and gives the healthy ones to the provider. */
import type { Log } from '#libs/log';
import { backoffMs, describeError, type ClusterStore, type ClusterView } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { isDeepStrictEqual } from 'node:util';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { gatewayNodes } from '../gateway/gateway-nodes.js';
import { choose, extended, isLeaving, publicAddressesOf, setOf, type Candidate } from './choice.js';
import { Cloudflare } from './cloudflare.js';
import { runCommand } from './command.js';
import {
  activeSettings,
  failoverId,
  failoverSettings,
  publicationOf,
  publications,
  type FailoverSettings,
  type GatewaySet,
  type Publication,
} from './failover-tables.js';
import { probeGateway } from './probe.js';
import { ProviderError } from './provider-error.js';

const probeEveryMs = 2_000;
/** The same set is published again this often, to undo manual changes and to notice an expired token early. */
const repeatAfterMs = 300_000;
const retryMs = { first: 2_000, max: 30_000 };

@Injectable()
export class FailoverLoop extends LeaderLoop {
  /** The gateways as last probed. Empty on other managers than the leader. */
  gateways: readonly Candidate[] = [];
  /** The version of the settings with which the last run ended, and whether it found a gateway to publish. */
  settled: { version: number; hasGateway: boolean } | undefined;
  #term = new AbortController();
  /** The probes go on while the provider works, so that its next call gets fresh results. */
  #isPublishing = false;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'gateway failover',
      failure: 'cannot publish the healthy gateways',
      retryMs: { first: 200, max: probeEveryMs },
      everyMs: probeEveryMs,
      runsAfter: ({ table }) => table === failoverSettings.name,
      mayOutlastTerm: true,
    });
  }

  protected override begin(): (() => void)[] {
    const term = (this.#term = new AbortController());
    return [() => term.abort(), () => (this.gateways = [])];
  }

  protected override isIdle(): boolean {
    return activeSettings(this.store.view()) === undefined;
  }

  protected async run(): Promise<void> {
    const { signal } = this.#term;
    const gateways = this.isIdle() ? [] : await this.#probe(this.store.view());
    if (signal.aborted) return;
    this.gateways = gateways;
    const view = this.store.view();
    const [settings, last] = [activeSettings(view), publicationOf(view)];
    if (settings === undefined || this.#isPublishing) return;
    const usable = gateways.filter(({ addresses }) => addresses.length > 0 || settings.names.length === 0);
    const wanted = setOf(choose(usable, last?.wanted.nodeIds ?? []));
    const hasGateway = wanted.nodeIds.length > 0;
    const settle = (): void => void (this.settled = { version: settings.version, hasGateway });
    if (!hasGateway || !isDue(last, wanted, settings.version, this.clock.nowMs())) return settle();
    this.#isPublishing = true;
    void this.#publish(settings, wanted, last, signal)
      .then(settle, (error: unknown) =>
        this.log('warn', 'cannot publish the healthy gateways', { error: describeError(error) }),
      )
      .finally(() => (this.#isPublishing = false));
  }

  #probe(view: ClusterView): Promise<Candidate[]> {
    const atMs = performance.now();
    const streaks = new Map(this.gateways.map(({ id, streak }) => [id, streak]));
    return Promise.all(
      gatewayNodes(view).map(async (node) => ({
        id: node.id,
        name: node.description.hostname,
        addresses: publicAddressesOf(node),
        isLeaving: isLeaving(node),
        streak: extended(streaks.get(node.id), await probeGateway(node), atMs),
      })),
    );
  }

  async #publish(
    settings: Readonly<FailoverSettings>,
    wanted: GatewaySet,
    last: Readonly<Publication> | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock } = this;
    const attempt = {
      wanted,
      settingsVersion: settings.version,
      reachableNodeIds: [...new Set([...(last?.reachableNodeIds ?? []), ...wanted.nodeIds])],
    };
    // This write commits only with a quorum, and tells the next leader to repeat a call that was cut short.
    await store.propose([
      last
        ? publications.patch(last, { ...attempt, confirmedAtMs: undefined })
        : publications.put({ id: failoverId, ...attempt }),
    ]);
    const call = settings.command
      ? runCommand(settings, wanted, signal)
      : new Cloudflare(settings, signal).publish(wanted.addresses);
    const outcome = await call.then(
      () => afterSuccess(last, wanted, settings.ttlSeconds, clock.nowMs()),
      (error: unknown) => afterFailure(last, error, clock.nowMs()),
    );
    const row = publicationOf(store.view());
    if (row && !signal.aborted) await store.propose([publications.patch(row, outcome)]);
  }
}

export function isDue(
  last: Readonly<Publication> | undefined,
  wanted: GatewaySet,
  settingsVersion: number,
  nowMs: number,
): boolean {
  if (last?.settingsVersion !== settingsVersion) return true;
  if (last.failure) return nowMs >= last.failure.retryAtMs;
  return (
    !isDeepStrictEqual(last.wanted, wanted) || Math.abs(nowMs - (last.confirmedAtMs ?? 0)) >= repeatAfterMs
  );
}

export function afterSuccess(
  last: Readonly<Publication> | undefined,
  wanted: GatewaySet,
  ttlSeconds: number,
  nowMs: number,
): Partial<Publication> {
  const before = last?.caches ?? { ttlSeconds, anyUntilMs: 0, outdatedUntilMs: 0 };
  const anyUntilMs = Math.max(before.anyUntilMs, nowMs + before.ttlSeconds * 1_000);
  const outdatedUntilMs = isDeepStrictEqual(last?.published, wanted) ? before.outdatedUntilMs : anyUntilMs;
  return {
    confirmedAtMs: nowMs,
    reachableNodeIds: wanted.nodeIds,
    published: wanted,
    caches: { ttlSeconds, anyUntilMs, outdatedUntilMs },
    failure: undefined,
  };
}

export function afterFailure(
  last: Readonly<Publication> | undefined,
  error: unknown,
  nowMs: number,
): Partial<Publication> {
  const { message, detail, retryAfterMs } =
    error instanceof ProviderError
      ? error
      : new ProviderError('the provider has failed', describeError(error));
  const count = (last?.failure?.count ?? 0) + 1;
  const waitMs = retryAfterMs ?? backoffMs(retryMs, count);
  return { failure: { reason: message, detail, count, retryAtMs: nowMs + waitMs } };
}
