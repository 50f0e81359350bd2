/** Decides which spec's ports and protocols clients are sent to, task by task. The gateways and published ports both ask here. */
import type { ClusterView, RevisionId, Service, ServiceSpec, Task } from '#libs/model';
import { TemplateComparison } from '../template.js';
import { pastSpecsOf, specOfRevision } from './history.js';
import { usesEarlierPorts } from './lookup.js';
import { movesPorts } from './moved-ports.js';
import { isProven, latestRollout } from './record.js';

/** A task keeps the ports that it has served until its program is known to serve the new ones. */
export function portSpecOf(view: ClusterView, service: Readonly<Service>, task: Readonly<Task>): ServiceSpec {
  const { spec, revisionId, previousSpec = spec, previousRevisionId = revisionId } = service;
  const last = specBeforeMove(view, service, task.revisionId);
  if (task.revisionId === revisionId && !usesEarlierPorts(view, service)) return last ?? spec;
  const templates = new TemplateComparison(view);
  if (!templates.runsButForConstraints(task, revisionId))
    return last ?? specOfRevision(view, service, task.revisionId);
  if (!holdsKeptTasks(view, service)) return specBeforeMove(view, service, revisionId) ?? spec;
  if (templates.runsButForConstraints(task, previousRevisionId)) return previousSpec;
  // The task belongs to an update that this one has interrupted.
  return last ?? pastSpecsOf(view, service.id).at(-1)?.spec ?? spec;
}

/** True while tasks that already ran the new template, apart from its constraints, keep their earlier ports. */
function holdsKeptTasks(view: ClusterView, service: Readonly<Service>): boolean {
  const { kind, state, stage, arePortsChecked } = latestRollout(service);
  if (kind === 'rollback' || isProven(service)) return usesEarlierPorts(view, service);
  return stage !== 'watching' || (state === 'running' && !arePortsChecked);
}

/** If a change of the ports joined the revision's last rollout and was never seen to work, returns the spec before it. */
export function specBeforeMove(
  view: ClusterView,
  service: Readonly<Service>,
  id: RevisionId,
): ServiceSpec | undefined {
  const rollout = service.rollouts?.findLast(({ to }) => to.revisionId === id);
  if (rollout === undefined || rollout.arePortsChecked || rollout.to.number === service.release?.number)
    return undefined;
  // A retry is `watching` until the leader has planned it.
  const isRetrying = rollout.kind === 'retry' && rollout.state === 'running';
  if (rollout.stage !== 'replacing' && rollout.stage !== 'paused' && !isRetrying) return undefined;
  const before = pastSpecsOf(view, service.id).find(({ number }) => number === rollout.to.number)?.spec;
  return before && movesPorts(before, specOfRevision(view, service, id)) ? before : undefined;
}
