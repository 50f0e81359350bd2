/** Queues messages after each of the leader's checks for problems. */
import type { Log } from '#libs/log';
import { isJob, type ClusterStore, type ClusterView } from '#libs/model';
import { runsOf } from '#libs/orchestrator';
import { about, evidenceLines, problem, type Problem } from '#libs/status';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, historyToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../events/event-history.js';
import { ProblemWatch } from '../health/problem-watch.js';
import { addEvidence } from '../health/task-evidence.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { destinations, openAlerts } from './alert-tables.js';
import { AlertPlanner } from './plan-alerts.js';

const tasksAskedMax = 32;

@Injectable()
export class AlertLoop extends LeaderLoop {
  #planner = new AlertPlanner();

  constructor(
    @Inject(leaderStoreToken) private readonly leaderStore: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(logToken) log: Log,
    @Inject(ProblemWatch) private readonly watch: ProblemWatch,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {
    super({ store: leaderStore, clock, log, name: 'alerts', failure: 'cannot queue alerts' });
    watch.addSource((view) =>
      [...destinations.rows(view).all()].flatMap(({ name, failure }) => {
        if (failure === undefined) return [];
        const found = problem(
          `Alerts cannot be delivered to ${name}: ${failure}.`,
          `enxame alert test ${name}`,
          `enxame alert rm ${name}   # if its address has changed; then add it again`,
        );
        return about('delivery', { type: 'destination', name }, found);
      }),
    );
  }

  protected override begin(): (() => void)[] {
    this.#planner = new AlertPlanner();
    return [this.watch.subscribe(() => this.reconciler.kick('problems were checked'))];
  }

  protected async run(): Promise<void> {
    const { leaderStore, clock, history } = this;
    const newest = history.incidents.at(-1)?.index ?? 0;
    await this.#addEvidence();
    const view = leaderStore.view();
    const problems = this.watch.current();
    if (problems === undefined || destinations.rows(view).size + openAlerts.rows(view).size === 0) {
      this.#planner = new AlertPlanner();
      return;
    }
    // A problem that becomes an incident, such as a hung job that then fails, is filtered out below. Keep its key, so
    // that it is not reported as resolved.
    const keys = new Set(problems.map(({ key }) => key));
    const changes = this.#planner.plan({
      view,
      nowMs: clock.nowMs(),
      problems: problems.filter((each) => !isIncident(each, view)),
      incidents: history.incidents.filter(({ index }) => index <= newest),
      mayBeHidden: (key) => keys.has(key) || this.watch.mayBeHidden(key),
    });
    if (changes.length > 0) await leaderStore.propose(changes);
  }

  /** Fetches the last log lines of the failed task in each unsent incident. Each incident is looked up only once. */
  async #addEvidence(): Promise<void> {
    const { leaderStore, history } = this;
    const told = [...destinations.rows(leaderStore.view()).all()].filter(({ withLogs }) => withLogs);
    const handledIndex = Math.min(...told.map((each) => each.handledIndex));
    const unsent = history.incidents.filter(
      ({ index, task, details }) => index > handledIndex && task && !details,
    );
    await Promise.all(
      unsent.slice(0, tasksAskedMax).map(async (incident) => {
        const task = { ...incident.task! };
        await addEvidence(this.client, task);
        incident.details = evidenceLines(task);
      }),
    );
  }
}

/**
 * True for a problem whose alert is sent from the event history: a rollback or a scheduled run. The history also has
 * those that happen between two checks. It does not cover jobs without a schedule.
 */
function isIncident({ isEvent, service: name = '' }: Problem, view: ClusterView): boolean {
  if (!isEvent) return false;
  const service = view.serviceByName(name);
  return !(service && isJob(service.spec) && runsOf(view, service.id).length === 0);
}
