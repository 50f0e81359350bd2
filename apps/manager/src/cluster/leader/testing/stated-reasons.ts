/** Checks that once faults stop, every service either matches its spec or has a reason that `enxame why` reports. */
import { isTerminal, wantedReplicas, type ClusterView, type Service } from '#libs/model';
import {
  isRolloutActive,
  nextRunAtMs,
  readCron,
  rolloutWaitOf,
  TemplateComparison,
} from '#libs/orchestrator';
import { assessService, troubleOf } from '../../../problems/health/service-health.js';
import { explainService } from '../../../problems/why/explain-service.js';

export function isExplained(view: ClusterView, service: Readonly<Service>, nowMs: number): boolean {
  if (isAsDeclared(view, service, nowMs)) return true;
  // Leave out the failed task of a rolled-back update, which says nothing about the current state.
  const suspects = assessService(view, service, nowMs).tasks.map((task) => ({
    task,
    trouble: troubleOf(view, service, task, nowMs),
    logLines: [],
  }));
  const { causes } = explainService({ view, service, nowMs, suspects, portConflicts: [], others: [] });
  const standsStill =
    service.updateStatus?.state.endsWith('paused') || rolloutWaitOf(view, service) !== undefined;
  // "Starting" and "in progress" do not explain a lasting state.
  return causes.some(({ kind }) => (kind === 'rollout' ? standsStill : kind !== 'starting'));
}

/** Computed from the tasks alone, so that it is independent of `enxame why`. All nodes must be active. */
function isAsDeclared(view: ClusterView, service: Readonly<Service>, nowMs: number): boolean {
  const { id, spec, revisionId, traffic } = service;
  if (isRolloutActive(service) || traffic !== undefined) return false;
  const live = view.tasksOfService(id).filter(({ status }) => !isTerminal(status.state));
  if (live.some(({ status }) => status.state !== 'running')) return false;
  const { job } = readCron(view, spec);
  if (job !== undefined)
    return live.every(({ run }) => run !== undefined) && nextRunAtMs(view, service, job) >= nowMs;
  const templates = new TemplateComparison(view);
  return (
    live.length === (wantedReplicas(service) ?? view.nodes.size) &&
    live.every((task) => templates.runs(task, revisionId))
  );
}
