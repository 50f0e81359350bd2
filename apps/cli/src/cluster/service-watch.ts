/** Decides whether the services of a restored cluster have come back, and says what was seen. Pure. */
import { formatSpan, type UpdateConfig } from '#libs/model';
import { updateRules } from '#libs/orchestrator';

export interface ShownService {
  ID: string;
  Spec: { Name: string; UpdateConfig?: UpdateConfig };
}

export interface ShownTask {
  ID: string;
  ServiceID: string;
  DesiredState: string;
  Status: { State: string; Err?: string };
}

export interface ServicesVerdict {
  notes: string[];
  problems: string[];
}

const startWaitMs = 300_000;
const failuresMax = 3;
/** The tasks of a global service are created only once the node is active, so the first polls may not show them. */
const watchMsMin = 5_000;

const isWanted = ({ DesiredState }: ShownTask): boolean => !['shutdown', 'remove'].includes(DesiredState);
const hasFailed = ({ Status }: ShownTask): boolean => ['failed', 'rejected'].includes(Status.State);
const monitorMsOf = ({ Spec }: ShownService): number => updateRules(Spec.UpdateConfig).monitorMs;

/**
 * As in a rollout, a task must run for its service's monitor time, and after a crash for twice as long as before. A
 * task counts as running only once its health check has passed.
 */
export class ServiceWatch {
  /** True for a task that the backup had, which says nothing about the restored data. */
  readonly #isOld: (taskId: string) => boolean;
  readonly #startMs: number;
  /** By task: when it was first and last seen running. */
  readonly #runs = new Map<string, { fromMs: number; toMs: number }>();
  /** By failed task: its service. Failures are counted here, because the cluster prunes old tasks. */
  readonly #failures = new Map<string, string>();
  /** The tasks that had failed before this run of the command, perhaps for a reason that the user has removed. */
  #earlier: Set<string> | undefined;

  constructor(isOld: (taskId: string) => boolean, nowMs: number) {
    this.#isOld = isOld;
    this.#startMs = nowMs;
  }

  /** Returns undefined while the outcome is open. */
  judge(
    services: readonly ShownService[],
    all: readonly ShownTask[],
    nowMs: number,
  ): ServicesVerdict | undefined {
    const tasks = all.filter(({ ID }) => !this.#isOld(ID));
    this.#record(tasks, nowMs);
    const byService = new Map(services.map(({ ID }) => [ID, [] as ShownTask[]]));
    for (const task of tasks) byService.get(task.ServiceID)?.push(task);
    const states = services.map((service) => this.#stateOf(service, byService.get(service.ID) ?? [], nowMs));
    if (states.includes('open') || nowMs - this.#startMs < watchMsMin) return undefined;
    const those = (state: string): ShownService[] => services.filter((_, index) => states[index] === state);
    const names = (list: ShownService[]): string =>
      list
        .map(({ Spec }) => Spec.Name)
        .sort()
        .join(', ');
    const up = those('up');
    const untried = those('untried');
    return {
      notes: [
        ...Array.from(
          new Set(up.map(monitorMsOf)),
          (ms) =>
            `These services have run for their monitor time of ${formatSpan(ms)}: ${names(up.filter((each) => monitorMsOf(each) === ms))}.`,
        ),
        ...(untried.length > 0
          ? [`These services have no new task running now, so they were not tested: ${names(untried)}.`]
          : []),
      ],
      problems: those('down').map(({ ID, Spec: { Name: name } }) => {
        const error = byService.get(ID)?.findLast(hasFailed)?.Status.Err;
        return `Service ${name} ${error ? `has not come back (${error})` : 'is not running yet'}. See: enxame why ${name}`;
      }),
    };
  }

  #record(tasks: readonly ShownTask[], nowMs: number): void {
    this.#earlier ??= new Set(tasks.filter(hasFailed).map(({ ID }) => ID));
    for (const task of tasks) {
      const { ID: id, ServiceID: serviceId } = task;
      if (task.Status.State === 'running' && isWanted(task))
        this.#runs.set(id, { fromMs: nowMs, ...this.#runs.get(id), toMs: nowMs });
      else if (hasFailed(task) && !this.#earlier.has(id)) this.#failures.set(id, serviceId);
    }
  }

  #stateOf(
    service: ShownService,
    tasks: readonly ShownTask[],
    nowMs: number,
  ): 'up' | 'down' | 'untried' | 'open' {
    const live = tasks.filter((task) => isWanted(task) && task.Status.State !== 'complete');
    if (live.length === 0) {
      // A failed task that is not restarted has no replacement, but its service is down too.
      const isDone = tasks.some(({ Status }) => Status.State === 'complete');
      return !isDone && tasks.some(hasFailed) ? 'down' : 'untried';
    }
    const crashed = [...this.#failures].flatMap(([id, serviceId]) => (serviceId === service.ID ? id : []));
    const last = this.#runs.get(crashed.at(-1) ?? '');
    const neededMs = Math.max(monitorMsOf(service), last ? 2 * (last.toMs - last.fromMs) : 0);
    const ranMs = ({ ID, Status }: ShownTask): number =>
      Status.State === 'running' ? nowMs - this.#runs.get(ID)!.fromMs : -1;
    if (live.every((task) => ranMs(task) >= neededMs)) return 'up';
    const isLate = nowMs - this.#startMs > startWaitMs + neededMs;
    // Replicas that start before their database all fail at once, so each has its own attempts.
    return isLate || crashed.length > failuresMax * live.length ? 'down' : 'open';
  }
}
