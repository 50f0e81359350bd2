/** Sends the services to the cluster in the order of their dependencies, and watches them until the result is known. */
import { ComposeError, ProgressJudge, unexpectedWarnings } from '#libs/compose';
import type { ClusterState, LiveService, Plan, Progress, ServicePlan } from '#libs/compose';
import { isJob, settingsOf } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { columns } from '../output.js';
import { throughOutage } from '../through-outage.js';
import { inComposeTerms } from './compose-advice.js';
import type { StackClient } from './stack-client.js';
import { type Terminal } from './terminal.js';

export interface Outcome {
  plan: ServicePlan;
  /** `queued`: it was left as it is, because a dependency failed. `refused`: the cluster did not take the spec. */
  phase: Progress['phase'] | 'queued' | 'refused';
  text: string;
}

interface Watched extends Outcome {
  judge?: ProgressJudge;
  wasReady?: boolean;
}

type Snapshot = Pick<ClusterState, 'services' | 'tasks'>;

const pollMsMin = 100;
const pollMsMax = 1_000;

export class Rollout {
  readonly #client: StackClient;
  readonly #plan: Plan;
  readonly #terminal: Terminal;
  readonly #services: ReadonlyMap<string, Watched>;
  readonly #printed = new Map<Watched, string>();

  constructor(client: StackClient, plan: Plan, terminal: Terminal) {
    this.#client = client;
    this.#plan = plan;
    this.#terminal = terminal;
    this.#services = new Map(
      plan.services.map((each) => [each.service.key, { plan: each, phase: 'queued', text: '' }]),
    );
  }

  /** `snapshot` is the reading that the plan was made from. After the timeout, services may still be `waiting`. */
  async run(snapshot: Snapshot, timeoutMs: number): Promise<Outcome[]> {
    const startedMs = performance.now();
    const all = [...this.#services.values()];
    for (let current = snapshot; ; current = await throughOutage(() => this.#client.readServices())) {
      const hasSubmitted = await this.#step(current);
      const elapsedMs = performance.now() - startedMs;
      const isOver = elapsedMs >= timeoutMs || !all.some((each) => this.#isUnderWay(each));
      this.#show(isOver);
      if (isOver) return all;
      await sleep(hasSubmitted ? pollMsMin : Math.min(pollMsMax, pollMsMin + elapsedMs / 30));
    }
  }

  /** Services are in the order of their dependencies, so one pass gets through all that need no waiting. */
  async #step(snapshot: Snapshot): Promise<boolean> {
    const live = new Map(snapshot.services.map((service) => [service.Spec.Name, service]));
    let hasSubmitted = false;
    for (const watched of this.#services.values()) {
      const { plan } = watched;
      const service = live.get(plan.spec.Name);
      const tasks = snapshot.tasks.filter(({ ServiceID }) => ServiceID === service?.ID);
      if (service && (watched.phase !== 'queued' || plan.action === 'unchanged'))
        this.#warnOfReruns(plan, service, tasks);
      if (watched.phase === 'queued') {
        const awaited = this.#awaitedBy(watched);
        watched.text = `waiting for ${awaited.join(', ')}`;
        if (awaited.length > 0) continue;
        watched.judge = new ProgressJudge(tasks, plan.action === 'unchanged' ? plan.live : undefined);
        if (plan.action !== 'unchanged') {
          await this.#submit(watched);
          hasSubmitted = true;
          continue;
        }
      } else if (!['waiting', 'ready', 'failing'].includes(watched.phase)) continue;
      const awaitsPromotion = await this.#awaitsPromotion(service);
      Object.assign(
        watched,
        watched.judge?.judge({ service, tasks, awaitsPromotion, nowMs: performance.now() }),
      );
      if (watched.wasReady || !isUsable(watched)) continue;
      watched.wasReady = true;
      this.#forgiveOthers(watched);
    }
    return hasSubmitted;
  }

  /** Compose would leave such a service stopped, and its file does not show that the program ends. */
  #warnOfReruns(
    { service: { at, key, spec } }: ServicePlan,
    live: LiveService,
    tasks: Snapshot['tasks'],
  ): void {
    if (spec.TaskTemplate.RestartPolicy !== undefined || isJob(spec) || live.isScheduled) return;
    if (
      tasks.some(
        ({ Status, Spec }) => Status.State === 'complete' && isDeepStrictEqual(Spec, live.Spec.TaskTemplate),
      )
    )
      this.#terminal.warn(
        `${at.file}:${at.line}: service ${key} exited with code 0 and, unlike in Compose, starts again each time. Set restart: "no" to run it once, or restart: always to confirm`,
      );
  }

  #isUnderWay(watched: Watched): boolean {
    const { phase } = watched;
    return phase === 'queued'
      ? this.#awaitedBy(watched).length === 0
      : phase === 'waiting' || phase === 'ready';
  }

  #awaitedBy({ plan }: Watched): string[] {
    return plan.service.after.flatMap(({ key, isRequired }) => {
      const other = this.#services.get(key) as Watched;
      return isUsable(other) || (!isRequired && !this.#isOnItsWay(other)) ? [] : [key];
    });
  }

  #isOnItsWay(watched: Watched): boolean {
    if (watched.phase !== 'queued') return watched.phase === 'waiting';
    return this.#awaitedBy(watched).every((key) => this.#isOnItsWay(this.#services.get(key) as Watched));
  }

  /** Without `depends_on`, an application often crashes until its database is up. */
  #forgiveOthers(ready: Watched): void {
    if (ready.plan.action === 'unchanged') return;
    for (const other of this.#services.values()) {
      if (other.phase !== 'failing' && other.phase !== 'waiting') continue;
      other.judge?.forgive();
      other.phase = 'waiting';
    }
  }

  async #submit(watched: Watched): Promise<void> {
    try {
      const { at, key } = watched.plan.service;
      const warnings = await this.#client.submit(watched.plan);
      for (const warning of unexpectedWarnings(this.#plan, watched.plan.spec.Name, warnings))
        this.#terminal.warn(`${at.file}:${at.line}: service ${key}: ${inComposeTerms(warning)}`);
      Object.assign(watched, {
        phase: 'waiting',
        text: watched.plan.action === 'create' ? 'created' : 'updating',
      });
    } catch (error) {
      if (!(error instanceof ComposeError)) throw error;
      Object.assign(watched, { phase: 'refused', text: error.message });
    }
  }

  async #awaitsPromotion(service: LiveService | undefined): Promise<boolean> {
    if (service?.UpdateStatus?.State !== 'updating' || settingsOf(service.Spec).rollout.promote !== 'manual')
      return false;
    const rollout = await throughOutage(() =>
      this.#client.api.call('getRollout', { params: { service: service.ID } }),
    );
    return rollout.state === 'waiting' && !rollout.undecided;
  }

  #show(isOver: boolean): void {
    const all = [...this.#services.values()];
    const lines = columns(
      all.map(({ plan, phase, text }) => [plan.service.key, phase === 'refused' ? 'refused' : text]),
    );
    const rows = all.flatMap((watched, index) => {
      const isQuiet =
        watched.plan.action === 'unchanged' &&
        ['queued', 'done'].includes(watched.phase) &&
        !this.#printed.has(watched);
      return isQuiet ? [] : [{ watched, line: lines[index] as string }];
    });
    const isLive = this.#terminal.canRedraw(all.length);
    if (isLive) this.#terminal.showLive(isOver ? [] : rows.map(({ line }) => line));
    for (const { watched, line } of rows) {
      if (isLive ? isOver : this.#printed.get(watched) !== line) this.#terminal.print(line);
      this.#printed.set(watched, line);
    }
  }
}

function isUsable({ phase }: Outcome): boolean {
  return phase === 'ready' || phase === 'done';
}
