/**
 * Turns the nodes' measurements into changes of replica counts, for all autoscaled services. An instance lives for one
 * leader's term. Pure.
 */
import {
  loadPeriodMs,
  scaleRangeOf,
  serviceLabels,
  trafficPeriodsMs,
  wantedReplicas,
  type CallReport,
  type Change,
  type ClusterView,
  type NodeId,
  type ScaleDecision,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
  type TaskId,
  type TaskLoad,
  type TrafficReport,
} from '#libs/model';
import { usesEarlierPorts } from '../rollouts/lookup.js';
import { retriesFailure } from '../rollouts/record.js';
import { awaitsPorts, isRolloutActive } from '../rollouts/status.js';
import { withDecision } from './replica-count.js';
import { ServiceScaler, type Verdict } from './service-scaler.js';
import { scaleSettingsOf, type ScaleSettings } from './settings.js';
import type { Tasks } from './task-metrics.js';
import { runs } from '../task-predicates.js';

export interface Gateways {
  /** The newest report of each gateway that still reports. */
  latestReports(): readonly TrafficReport[];
  silentGateways(): readonly NodeId[];
}

interface Scaled {
  spec: ServiceSpec;
  settings: ScaleSettings;
  scaler: ServiceScaler;
  verdict?: Verdict;
}

export const scalePeriodMs = 1_000;
const loadAgeMsMax = 3 * loadPeriodMs;

export class Autoscaler {
  readonly #loads = new Map<TaskId, { load: TaskLoad; atMs: number }>();
  #scaled = new Map<ServiceId, Scaled>();
  /** The table that `#scaled` was made from. */
  #services: ClusterView['services'] | undefined;

  noteLoad(taskId: TaskId, load: TaskLoad, nowMs: number): void {
    this.#loads.set(taskId, { load, atMs: nowMs });
  }

  /** Returns the changes that start services for held requests. They must not wait for the next `plan`. */
  noteTraffic(view: ClusterView, report: TrafficReport, nowMs: number): Change[] {
    return Object.entries(report.services).flatMap(([id, { held }]) => {
      const reason = held === 1 ? 'a request is waiting' : `${held} requests are waiting`;
      return this.#noteUse(view.services.get(id), nowMs, held !== 0 && reason);
    });
  }

  /** Like `noteTraffic`, for DNS lookups and connections from other containers. */
  noteCalls(view: ClusterView, report: CallReport, nowMs: number): Change[] {
    return Object.entries(report).flatMap(([id, state]) =>
      this.#noteUse(
        view.services.get(id),
        nowMs,
        state === 'waiting' && 'a container is calling the service',
      ),
    );
  }

  /** Restarts the service's idle time. With a `reason`, also starts the service if it is scaled to zero. */
  #noteUse(service: Readonly<Service> | undefined, atMs: number, reason: string | false): Change[] {
    if (service === undefined || scaleRangeOf(service.spec) === undefined) return [];
    this.#scaled.get(service.id)?.scaler.noteActivity(atMs);
    return reason && wantedReplicas(service) === 0 ? [scaleTo(service, { to: 1, reason, atMs })] : [];
  }

  /** Call every `scalePeriodMs`. Each change is for one service and is independent of the others. */
  plan(view: ClusterView, gateways: Gateways, nowMs: number): Change[] {
    this.#follow(view, nowMs);
    for (const [id, { atMs }] of this.#loads) if (nowMs - atMs > loadAgeMsMax) this.#loads.delete(id);
    if (this.#scaled.size === 0) return [];
    const reports = gateways.latestReports();
    const open = openRequestsOf(reports);
    const trafficGap = trafficGapOf(view, gateways.silentGateways());
    const noGateway = reports.length === 0 ? 'no gateway is reporting' : undefined;
    const changes: Change[] = [];
    for (const [id, scaled] of this.#scaled) {
      const service = view.services.get(id)!;
      const replicas = wantedReplicas(service)!;
      const last = service.scaleDecisions?.at(-1);
      const running = view.tasksOfService(id).filter(runs);
      const { isCallable, warmUpMs } = scaled.settings;
      const verdict = scaled.scaler.decide({
        nowMs,
        settings: scaled.settings,
        replicas,
        loads: running.map((task) => this.#loadOf(task, warmUpMs, nowMs)),
        scaledAtMs: last?.atMs ?? 0,
        isRollingOut:
          isRolloutActive(service) ||
          awaitsPorts(service) ||
          retriesFailure(service) ||
          usesEarlierPorts(view, service),
        openRequests: open.get(id) ?? 0,
        // A cluster without routes runs no gateway, so missing reports are normal for a service that containers call.
        trafficGap: trafficGap ?? (isCallable ? undefined : noGateway),
      });
      scaled.verdict = verdict;
      if (verdict.replicas !== replicas)
        changes.push(scaleTo(service, { to: verdict.replicas, reason: verdict.reason, atMs: nowMs }));
      // Store the count that the range has clamped. Otherwise the old count would come back when the range grows again.
      else if (last !== undefined && last.to !== replicas)
        changes.push(
          scaleTo(service, {
            to: replicas,
            reason: `the replica range changed to ${serviceLabels.scale.range.textIn(service.spec)}`,
            cause: 'range',
            atMs: nowMs,
          }),
        );
    }
    return changes;
  }

  /** The latest decision about a service, including one to change nothing. */
  verdictOf(id: ServiceId): Verdict | undefined {
    return this.#scaled.get(id)?.verdict;
  }

  #loadOf(task: Readonly<Task>, warmUpMs: number, nowMs: number): Tasks['loads'][number] {
    const { load, atMs = nowMs } = this.#loads.get(task.id) ?? {};
    // The task's age when the sample's period began. A running task's `updatedAtMs` is its start, by the managers'
    // clock.
    const ageMs = atMs - loadPeriodMs - task.updatedAtMs;
    return { ...load, isWarmingUp: warmUpMs > 0 && ageMs < warmUpMs };
  }

  /** Whether any service was autoscaled in the last view. */
  get hasServices(): boolean {
    return this.#scaled.size > 0;
  }

  #follow({ services }: ClusterView, nowMs: number): void {
    if (services === this.#services) return;
    this.#services = services;
    const before = this.#scaled;
    this.#scaled = new Map();
    for (const { id, spec } of services.all()) {
      const known = before.get(id);
      const settings = known?.spec === spec ? known.settings : scaleSettingsOf(spec);
      if (settings === undefined) continue;
      this.#scaled.set(id, { scaler: new ServiceScaler(nowMs), ...known, spec, settings });
    }
  }
}

function scaleTo(service: Readonly<Service>, decision: Omit<ScaleDecision, 'from'>): Change {
  const fields = { scaleDecisions: withDecision(service, decision) };
  return { op: 'patch', table: 'services', id: service.id, fields, ifVersion: service.version };
}

/**
 * Sums each service's open requests over the gateways. Sampling once a second misses short requests, so the average
 * concurrency (total request time / period, Little's law) is used if it is higher.
 */
function openRequestsOf(reports: readonly TrafficReport[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { periodMs, services } of reports)
    for (const [id, { open, busyMs = 0 }] of Object.entries(services))
      sums.set(id, (sums.get(id) ?? 0) + Math.max(open, busyMs / Math.max(periodMs, trafficPeriodsMs.busy)));
  return sums;
}

function trafficGapOf(view: ClusterView, silent: readonly NodeId[]): string | undefined {
  const [first] = silent;
  if (first !== undefined)
    return `the gateway on ${view.nodes.get(first)?.description.hostname ?? first} is not reporting`;
  for (const { status, description } of view.nodes.all())
    if (status.state === 'unknown') return `node ${description.hostname} has not connected to the leader yet`;
  return undefined;
}
