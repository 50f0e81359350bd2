/**
 * A working copy of a service's runs that collects the changes to them. The leader and `enxame cron run` both start
 * runs through it.
 */
import type { Change, ClusterView, Service } from '#libs/model';
import type { CronJob } from './labels.js';
import { cronRuns, runId, runsOf, type CronRun } from './tables.js';

/** Per service. */
export const runsKeptMax = 300;
/** With `overlap=allow`, a job that hangs must not fill the cluster. */
const runsAtOnceMax = 50;

type Occasion = Pick<CronRun, 'trigger' | 'scheduledAtMs'>;

export class RunHistory {
  /** Oldest first. */
  readonly runs: Readonly<CronRun>[];
  readonly changes: Change[] = [];
  readonly #service: Readonly<Service>;
  readonly #job: CronJob;
  readonly #nowMs: number;

  constructor(
    { view, nowMs }: { view: ClusterView; nowMs: number },
    service: Readonly<Service>,
    job: CronJob,
  ) {
    this.runs = [...runsOf(view, service.id)];
    this.#service = service;
    this.#job = job;
    this.#nowMs = nowMs;
  }

  get running(): Readonly<CronRun>[] {
    return this.runs.filter(({ state }) => state === 'running');
  }

  /** Starts a run, or records why the overlap policy skips it. */
  start(occasion: Occasion): Readonly<CronRun> {
    const { running } = this;
    const { overlap } = this.#job;
    if (overlap === 'skip' && running.length > 0)
      return this.skip(occasion, `run ${running[0]!.number} is still running`);
    if (overlap === 'allow' && running.length >= runsAtOnceMax)
      return this.skip(
        occasion,
        `${running.length} runs are still running, and no more may run at the same time`,
      );
    if (overlap === 'replace')
      for (const run of running)
        this.end(run, 'replaced', `still running when run ${this.#nextNumber} began`);
    return this.#add({ ...occasion, state: 'running' });
  }

  skip(occasion: Occasion, reason: string): Readonly<CronRun> {
    return this.#add({ ...occasion, state: 'skipped', reason });
  }

  end(
    run: Readonly<CronRun>,
    state: CronRun['state'],
    reason?: string,
    more: Pick<CronRun, 'isCancelled'> = {},
  ): Readonly<CronRun> {
    const fields = { state, ...(reason !== undefined && { reason }), ...more };
    // A run that ends in the pass that started it is not stored yet, so its pending `put` is replaced. A patch would
    // fail its version check, and that would fail the leader's whole pass.
    const putAt = this.changes.findIndex((change) => change.op === 'put' && change.object.id === run.id);
    const { version: _version, createdAtMs: _created, updatedAtMs: _updated, ...draft } = run;
    if (putAt < 0) this.changes.push(cronRuns.patch(run, fields));
    else this.changes[putAt] = cronRuns.put({ ...draft, ...fields });
    const ended = { ...run, ...fields, updatedAtMs: this.#nowMs };
    this.runs[this.runs.indexOf(run)] = ended;
    return ended;
  }

  /** Deletes old records. The last scheduled record is always kept, because it shows which times have been handled. */
  trim(): void {
    const latest = this.runs.findLast(({ trigger }) => trigger === 'schedule');
    for (const run of this.runs.slice(0, -runsKeptMax))
      if (run.state !== 'running' && run !== latest) this.changes.push(cronRuns.delete(run.id));
  }

  get #nextNumber(): number {
    return (this.runs.at(-1)?.number ?? 0) + 1;
  }

  #add(fields: Occasion & Pick<CronRun, 'state' | 'reason'>): Readonly<CronRun> {
    const { id: serviceId, spec } = this.#service;
    const number = this.#nextNumber;
    const draft = {
      id: runId(serviceId, number),
      serviceId,
      service: spec.Name,
      number,
      size: this.#job.size,
      ...fields,
    };
    this.changes.push(cronRuns.put(draft));
    const run = { ...draft, version: 0, createdAtMs: this.#nowMs, updatedAtMs: this.#nowMs };
    this.runs.push(run);
    return run;
  }
}
