/**
 * Gives advice when a restore's node lacks disk space. A restore keeps the old data, so it needs room for both copies.
 */
import { forEachLimited } from '#libs/concurrency';
import {
  describeError,
  EnxameError,
  errorCodeOf,
  formatBytes,
  type ClusterView,
  type NodeId,
} from '#libs/model';
import { referenceTo } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { whyUnusable } from './backup-sources.js';
import type { NodeJobs } from './node-jobs.js';
import { obstacleOn } from './restore-rules.js';
import type { RestorePlan } from './tables.js';

const answerWaitMs = 10_000;
const nodesAtOnce = 16;

/** Returns the error of a restore, with advice if it lacked disk space. */
export async function withRoomAdvice(
  { jobs, nodes }: { jobs: Pick<NodeJobs, 'list'>; nodes: Pick<NodeVolumes, 'facts'> },
  view: ClusterView,
  plan: RestorePlan,
  error: unknown,
): Promise<unknown> {
  if (errorCodeOf(error) !== 'resource-exhausted') return error;
  let neededBytes = 0;
  for (const { volume, backupId } of plan.backups) {
    const backup = (await jobs.list(view, volume).catch(() => [])).find(({ id }) => id === backupId);
    if (backup === undefined) return error;
    neededBytes += backup.diskBytes;
  }
  const signal = AbortSignal.timeout(answerWaitMs);
  const others = [...view.nodes.all()].filter(
    (node) => node.id !== plan.node.id && whyUnusable(node) === undefined,
  );
  const spareBytes = new Map<NodeId, number>();
  await forEachLimited(others, nodesAtOnce, async (node) => {
    const facts = await nodes.facts(referenceTo(node), plan.backups[0]!.into, signal).catch(() => undefined);
    if (facts !== undefined) spareBytes.set(node.id, facts.freeBytes);
  });
  const advice = roomAdvice(view, plan, neededBytes, spareBytes);
  return new EnxameError('resource-exhausted', `${describeError(error)}. ${advice}`);
}

/** `spareBytes` has the free space of the other nodes that responded. The advice never deletes data. Pure. */
export function roomAdvice(
  view: ClusterView,
  { node: home, backups }: RestorePlan,
  neededBytes: number,
  spareBytes: ReadonlyMap<NodeId, number>,
): string {
  const roomy = [...spareBytes]
    .filter(([, bytes]) => bytes >= neededBytes)
    .sort(([, a], [, b]) => b - a)
    .flatMap(([id]) => view.nodes.get(id) ?? []);
  const enlarge = `free some space on ${home.hostname} or enlarge its disk`;
  if (roomy[0] === undefined)
    return `No other node was found with ${formatBytes(neededBytes)} to spare. Add one and name it with --node, or ${enlarge}`;
  const restore = (some: RestorePlan['backups']): string =>
    `enxame volume restore ${some.map(({ volume }) => volume).join(' ')} --id ${some.map(({ backupId }) => backupId.slice(0, 8)).join()}`;
  const [first] = backups as [RestorePlan['backups'][number]];
  const volumes = backups.map(({ into }) => into);
  const suitable = roomy.find((node) => obstacleOn(view, volumes, node) === undefined);
  const { hostname } = (suitable ?? roomy[0]).description;
  if (first.into !== first.volume)
    return `Node ${hostname} has room: ${restore(backups)} --as ${first.into} --node ${hostname}`;
  if (suitable !== undefined)
    return `Node ${hostname} has room, and the tasks would move there: ${restore(backups)} --node ${hostname}`;
  return `Node ${hostname} has room, but ${obstacleOn(view, volumes, roomy[0])}. Change that, or ${enlarge}. To get at the files meanwhile: ${restore([first])} --as ${first.volume}-restored --node ${hostname}`;
}
