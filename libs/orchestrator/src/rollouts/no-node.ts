/** A global service or job may have no node to run on. Its rollout then ends without a task to judge. */
import { satisfiesConstraints, type ClusterView, type Node, type Rollout, type Service } from '#libs/model';
import { latestRollout } from './record.js';

/** Returns the nodes that are meant to run a global service or job, including those that are down, paused or drained. */
export function nodesMeantFor(view: ClusterView, { spec, revisionId }: Readonly<Service>): Readonly<Node>[] {
  // Nodes that join later are no part of a job's run.
  const begunAtMs = spec.Mode?.GlobalJob ? view.revisions.get(revisionId)?.createdAtMs : undefined;
  return [...view.nodes.all()].filter(
    (node) =>
      node.createdAtMs <= (begunAtMs ?? Infinity) &&
      satisfiesConstraints(node, spec.TaskTemplate.Placement?.Constraints),
  );
}

/**
 * Returns the outcome of a rollout for which no node qualifies. If it replaces a proven version and is not a rollback,
 * it has stopped a working service (usually by a mistyped constraint), so it counts as failed.
 */
export function endingWithoutNode(service: Readonly<Service>): Partial<Rollout> {
  const { kind, to } = latestRollout(service);
  const replacesStable = (service.stableRevisionId ?? to.revisionId) !== to.revisionId;
  return {
    state: kind !== 'rollback' && replacesStable ? 'failed' : 'untried',
    code: 'no-node',
    reason: 'no node meets its constraints',
  };
}
