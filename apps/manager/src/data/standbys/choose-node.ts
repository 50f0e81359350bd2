/** Chooses the node for a new standby. */
import { describeError, EnxameError, formatBytes, type ClusterView } from '#libs/model';
import { referenceTo, standbys, type NodeReference, type Obstacle } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { earlierRefusal } from './failed-arrivals.js';
import type { Job } from './plan-standbys.js';
import { candidatesOf } from './standby-nodes.js';
import { firstObstacle } from './start-obstacles.js';
import { mainServicesOf } from './volume-groups.js';
import { overlap } from './volume-sets.js';

const candidatesAskedMax = 8;
const refusalsShownMax = 3;

/** If no node fits all services and the group has no usable copy, settles for one that fits the main services. */
export const chooseNode: typeof bestNode = (nodes, view, job, signal) =>
  bestNode(nodes, view, job, signal).catch((error: unknown) => {
    const group = { ...job.group, services: mainServicesOf(view, job.group) };
    if (!job.isUnprotected || group.services.length === job.group.services.length) throw error;
    return bestNode(nodes, view, { ...job, group }, signal);
  });

/** Asks the suitable nodes with the fewest tasks, and returns the one with the most free space. Throws if there is none. */
async function bestNode(
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>,
  view: ClusterView,
  job: Extract<Job, { kind: 'place' }>,
  signal: AbortSignal,
): Promise<NodeReference> {
  const { group, from } = job;
  const others = [...standbys.rows(view).all()].filter((row) => !row.isDiscarded && overlap(row, group));
  const candidates = candidatesOf(view, { group, home: view.nodes.get(from.id)!, others });
  const refusals = candidates.flatMap(({ node, refusal }) =>
    refusal ? `${node.description.hostname}: ${refusal}` : [],
  );
  const asked = candidates
    .flatMap(({ node, refusal }) => (refusal ? [] : node))
    .sort((a, b) => view.tasksOfNode(a.id).length - view.tasksOfNode(b.id).length)
    .slice(0, candidatesAskedMax)
    .map(referenceTo);
  let neededBytes = 0;
  for (const name of asked.length > 0 ? group.volumes : [])
    neededBytes += (await nodes.facts(from, name, signal)).volume?.diskBytes ?? 0;
  let best: { node: NodeReference; freeBytes: number } | undefined;
  for (const node of asked) {
    // Only the free space is needed. Passing the standby's ID, which names no volume, saves measuring one.
    const facts = await nodes.facts(node, job.standbyId, signal).catch(() => undefined);
    // Look for obstacles only if the group already has a copy, because any copy is better than none.
    const obstacle =
      facts &&
      others.some(({ copy }) => copy) &&
      (earlierRefusal(view, group.volumes, node) ??
        (await firstObstacle(nodes, { ...job, to: node }, signal).catch(
          (error: unknown): Obstacle => ({ error: describeError(error) }),
        )));
    if (facts === undefined) refusals.unshift(`${node.hostname}: it does not answer`);
    else if (facts.missingDisk) refusals.unshift(`${node.hostname}: ${facts.missingDisk}`);
    else if (obstacle && !(job.isUnprotected && obstacle.sparesMainServices))
      refusals.unshift(obstacle.error);
    else if (facts.freeBytes <= neededBytes)
      refusals.unshift(
        `${node.hostname}: ${formatBytes(neededBytes)} are needed, and ${formatBytes(facts.freeBytes)} are free`,
      );
    else if (facts.freeBytes > (best?.freeBytes ?? 0)) best = { node, freeBytes: facts.freeBytes };
  }
  if (best === undefined)
    throw new EnxameError(
      'conflict',
      refusals.slice(0, refusalsShownMax).join('; ') || 'the cluster has no other node',
    );
  return best.node;
}
