/**
 * Simulated nodes that run tasks in virtual time. Like real agents, they only move a task's state forward, and only as
 * far as its desired state.
 */
import {
  isTerminal,
  isWanted,
  machineRestarted,
  type ClusterView,
  type ContainerId,
  type NodeId,
  type Task,
  type TaskId,
  type TaskState,
} from '#libs/model';

/** Behaviour of a container, by the tag of its image: `demo:bad` and so on. */
export type Behaviour = 'fine' | 'bad' | 'crash' | 'flaky' | 'done' | 'slow';

export interface AgentTimes {
  prepareMs(): number;
  startMs(): number;
  stopMs(): number;
  /** How long a flaky container lives. */
  lifeMs(): number;
}

interface Step {
  /** The state that the step was planned for. If the task's state has changed since, a new step is planned. */
  from: string;
  atMs: number;
  to: TaskState;
  exitCode?: number;
}

export interface Report {
  taskId: TaskId;
  state: TaskState;
  error?: string;
  upMs?: number;
}

export class Agents {
  /** A digit that stands for the image that tags mean now. Until it is set, tasks report no image. */
  taggedImage: string | undefined;
  /** Tags that worked once, and how they behave from now on: an image is deleted, or no longer fits the data. */
  readonly spoiled = new Map<string, Behaviour>();
  /** Nodes that reject every task. */
  readonly refusing = new Set<string>();
  rejection = 'No such image';
  readonly #times: AgentTimes;
  readonly #steps = new Map<TaskId, Step>();
  readonly #dead = new Set<NodeId>();
  /** Containers that a node lost when it died. */
  readonly #lost = new Set<TaskId>();

  /** When each container started running, and when it will exit by itself. */
  readonly #lives = new Map<TaskId, { sinceMs: number; untilMs: number }>();

  constructor(times: AgentTimes) {
    this.#times = times;
  }

  upMsOf(id: TaskId, nowMs: number): number | undefined {
    const life = this.#lives.get(id);
    return life && Math.min(nowMs, life.untilMs) - life.sinceMs;
  }

  isDead(id: NodeId): boolean {
    return this.#dead.has(id);
  }

  die(view: ClusterView, id: NodeId): void {
    this.#dead.add(id);
    for (const task of view.tasksOfNode(id)) {
      this.#steps.delete(task.id);
      if (!isTerminal(task.status.state)) this.#lost.add(task.id);
    }
  }

  /** The node is cut off: it reports nothing, but its containers keep running. */
  disconnect(view: ClusterView, id: NodeId): void {
    this.#dead.add(id);
    for (const task of view.tasksOfNode(id)) this.#steps.delete(task.id);
  }

  revive(id: NodeId): void {
    this.#dead.delete(id);
  }

  /** Plans the next step of every task whose situation changed. */
  observe(view: ClusterView, nowMs: number): void {
    for (const id of this.#steps.keys()) {
      const task = view.tasks.get(id);
      if (task === undefined || isTerminal(task.status.state)) this.#steps.delete(id);
    }
    for (const task of view.tasks.all()) {
      const { state } = task.status;
      if (task.nodeId === undefined || state === 'new' || state === 'pending' || isTerminal(state)) continue;
      if (this.#dead.has(task.nodeId)) continue;
      const from = `${state} ${task.desiredState} ${state === 'running' && isWanted(task) ? [task.status.upMs, task.reportAfterMs] : ''}`;
      if (this.#steps.get(task.id)?.from === from) continue;
      const step = this.#nextStep(view, task, nowMs);
      if (step === undefined) this.#steps.delete(task.id);
      else this.#steps.set(task.id, { from, atMs: nowMs + step.afterMs, to: step.to });
    }
  }

  nextAtMs(): number | undefined {
    let next: number | undefined;
    for (const { atMs } of this.#steps.values()) next = next === undefined ? atMs : Math.min(next, atMs);
    return next;
  }

  /** Returns the reports of the steps that are due. */
  due(nowMs: number): Report[] {
    const reports: Report[] = [];
    for (const [taskId, step] of this.#steps) {
      if (step.atMs > nowMs) continue;
      const wasLost = step.to === 'failed' && this.#lost.has(taskId);
      const error = step.to === 'rejected' ? this.rejection : wasLost ? machineRestarted : undefined;
      const upMs = this.#lost.has(taskId) ? undefined : this.upMsOf(taskId, nowMs);
      reports.push({ taskId, state: step.to, error, upMs });
      this.#steps.delete(taskId);
    }
    return reports;
  }

  #nextStep(
    view: ClusterView,
    task: Readonly<Task>,
    nowMs: number,
  ): { afterMs: number; to: TaskState } | undefined {
    const { state } = task.status;
    const behaviour = this.#behaviourOf(view, task);
    const stops = task.desiredState === 'shutdown' || task.desiredState === 'remove';
    const lost = this.#lost.has(task.id);
    if (stops) {
      const hasContainer = (state === 'running' || state === 'starting') && !lost;
      return { afterMs: hasContainer ? this.#times.stopMs() : 0, to: 'shutdown' };
    }
    if (lost) return { afterMs: 0, to: 'failed' };
    switch (state) {
      case 'assigned':
        return { afterMs: 0, to: 'accepted' };
      case 'accepted':
        return { afterMs: 0, to: 'preparing' };
      case 'preparing': {
        const afterMs = this.#times.prepareMs() * (behaviour === 'slow' ? 50 : 1);
        return { afterMs, to: behaviour === 'bad' ? 'rejected' : 'ready' };
      }
      case 'ready':
        return task.desiredState === 'ready' ? undefined : { afterMs: 0, to: 'starting' };
      case 'starting': {
        // The tag `starts90s` becomes ready after 90 s.
        const afterMs =
          1_000 * Number(/:starts(\d+)s/.exec(imageOf(view, task))?.[1]) || this.#times.startMs();
        return { afterMs, to: behaviour === 'crash' ? 'failed' : 'running' };
      }
      case 'running':
        return this.#nextOfRunning(view, task, nowMs);
      default:
        return undefined;
    }
  }

  #behaviourOf(view: ClusterView, task: Readonly<Task>): Behaviour {
    if (this.refusing.has(task.nodeId ?? '')) return 'bad';
    return this.spoiled.get(imageOf(view, task).split(/[:@]/)[1]!) ?? behaviourOf(view, task);
  }

  /** Returns the container's exit or its next uptime report, whichever comes first. */
  #nextOfRunning(view: ClusterView, task: Readonly<Task>, nowMs: number) {
    const behaviour = this.#behaviourOf(view, task);
    if (!this.#lives.has(task.id)) {
      const ends = behaviour === 'flaky' || behaviour === 'done';
      const lifeMs = fixedLifeMsOf(imageOf(view, task)) ?? (ends ? this.#times.lifeMs() : Infinity);
      this.#lives.set(task.id, { sinceMs: nowMs, untilMs: nowMs + lifeMs });
    }
    const { sinceMs, untilMs } = this.#lives.get(task.id)!;
    const open = (task.reportAfterMs ?? []).filter((ms) => ms > (task.status.upMs ?? 0));
    const reportAtMs = Math.max(nowMs, sinceMs + Math.min(...open));
    if (reportAtMs < untilMs) return { afterMs: reportAtMs - nowMs, to: 'running' as const };
    if (untilMs === Infinity) return undefined;
    return {
      afterMs: Math.max(0, untilMs - nowMs),
      to: behaviour === 'done' ? ('complete' as const) : ('failed' as const),
    };
  }
}

/** A container with this variable behaves as if its image had a `VOLUME`, which only its node knows of. */
export const imageVolume = 'VOLUME=/data';

export function containerOf(
  view: ClusterView,
  task: Readonly<Task>,
  state: TaskState,
  taggedImage?: string,
): Pick<Task['status'], 'container'> {
  if (task.status.container !== undefined) return { container: task.status.container };
  const { Env, Image = '' } = view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec ?? {};
  const path = Env?.find((each) => each.startsWith('VOLUME='))?.slice('VOLUME='.length);
  const hasVolume = path !== undefined;
  const digest = taggedImage && !Image.includes('@') ? `sha256:${taggedImage.repeat(64)}` : undefined;
  if (state !== 'ready' || (!hasVolume && digest === undefined)) return {};
  return {
    container: {
      id: `of-${task.id}` as ContainerId,
      pid: 0,
      ...(hasVolume && { hasAnonymousVolumes: true, anonymousPaths: [path] }),
      ...(digest !== undefined && { image: { id: digest, digest } }),
    },
  };
}

/** `demo:lives7s` crashes after 7 seconds, every time. */
export function fixedLifeMsOf(image: string): number | undefined {
  const seconds = /[:-]lives([\d.]+)s/.exec(image)?.[1];
  return seconds === undefined ? undefined : Number(seconds) * 1000;
}

function imageOf(view: ClusterView, task: Readonly<Task>): string {
  return view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Image ?? '';
}

function behaviourOf(view: ClusterView, task: Readonly<Task>): Behaviour {
  const tag = imageOf(view, task).split(':')[1] ?? '';
  const known: readonly Behaviour[] = ['bad', 'crash', 'flaky', 'done', 'slow'];
  return known.find((behaviour) => tag.startsWith(behaviour)) ?? 'fine';
}
