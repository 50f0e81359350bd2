/** `enxame status`: each node's disk, clock and certificate, why services are not running, and the last backup. */
import { forEachLimited } from '#libs/concurrency';
import {
  nodeHealth,
  memoized,
  trafficEncryptionOf,
  type Cluster,
  type ClusterHealth,
  type ClusterView,
  type GatheredHealth,
  type Node,
  type NodeHealth,
} from '#libs/model';
import { targetBackupHealth } from '#libs/restic';
import { X509Certificate } from 'node:crypto';
import type { ApiDependencies } from '../../api/edge/providers.js';
import { callNode } from '../../api/engine/ask-node.js';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { jobsAwaitedBy } from '../../releases/deployments/deployment-table.js';
import { serviceHealth } from './service-health.js';
import { probeSilentNode } from './silent-node.js';
import { addEvidence } from './task-evidence.js';

const askedAtOnce = 32;
const answerWaitMs = 3_000;
/** Longer, because a probe of a port that drops packets must time out. */
const checkWaitMs = 9_000;

export async function gatherHealth(
  { store, clock }: Pick<ApiDependencies, 'store' | 'clock'>,
  client: Pick<EngineClient, 'call' | 'open'>,
  probesLinks: boolean,
): Promise<ClusterHealth> {
  const view = store.view();
  const settings = { ...clusterSettings(requireCluster(view)), ...targetBackupHealth(view) };
  const services = [...view.services.all()].map((service) => serviceHealth(view, service, clock.nowMs()));
  // Query only one batch of tasks, so that a large outage does not delay the report.
  const troubled = services.flatMap(({ tasks }) => tasks).filter(({ containerId }) => containerId);
  const [nodes] = await Promise.all([
    gatherNodes({ store, clock }, client, probesLinks),
    ...troubled.slice(0, askedAtOnce).map((task) => addEvidence(client, task)),
  ]);
  return { ...settings, nodes, services };
}

export async function gatherNodes(
  { store, clock }: Pick<ApiDependencies, 'store' | 'clock'>,
  client: Pick<EngineClient, 'call'>,
  probesLinks: boolean,
): Promise<GatheredHealth[]> {
  const notYetValid = new Set<string>();
  /** Returns undefined if the node is down or does not respond. */
  async function ask(node: GatheredHealth, isCheck = false): Promise<GatheredHealth['health']> {
    const path = isCheck ? `${nodeHealth}?check=1` : nodeHealth;
    const askedAtMs = clock.nowMs();
    const waitMs = isCheck ? checkWaitMs : answerWaitMs;
    const answer = await callNode(client, node.id, path, waitMs).catch((error: Error) => {
      if ((error.cause as NodeJS.ErrnoException | undefined)?.code === 'CERT_NOT_YET_VALID')
        notYetValid.add(node.id);
    });
    if (answer?.status !== 200) return undefined;
    const health = answer.body as NodeHealth;
    return { ...health, clockAheadMs: outside(health.nowMs, askedAtMs, clock.nowMs()) };
  }

  const view = store.view();
  const nodes = Array.from(view.nodes.all(), (node) => storedHealth(view, node));
  // All nodes send their probes first. Only then does each node know which probes have reached it.
  if (probesLinks) await forEachLimited(nodes, askedAtOnce, async (node) => void (await ask(node, true)));
  await forEachLimited(nodes, askedAtOnce, async (node) => {
    const health = await ask(node);
    if (health) node.health = health;
  });
  const silent = nodes.filter(({ health }) => health === undefined);
  await forEachLimited(silent.slice(0, askedAtOnce), askedAtOnce, async (node) => {
    const silence = notYetValid.has(node.id) ? 'clock' : await probeSilentNode(view.nodes.get(node.id)!);
    if (silence !== undefined) node.silence = silence;
  });
  return nodes;
}

export function storedHealth(view: ClusterView, node: Readonly<Node>): GatheredHealth {
  const { id, description, status, manager } = node;
  const awaitedJobs = jobsAwaitedBy(view, node).map(({ spec }) => spec.Name);
  return {
    id,
    hostname: description.hostname,
    address: status.address,
    isManager: manager !== undefined,
    overlayAddress: status.dataPathAddress ?? status.address,
    hasWireGuard: status.linkKey !== undefined,
    ...(status.stopping === 'reboot' && { isRebooting: true }),
    ...(awaitedJobs.length > 0 && { awaitedJobs }),
  };
}

export const clusterSettings = memoized(
  (cluster: Readonly<Cluster>): Omit<ClusterHealth, 'nodes'> => ({
    rootEndsAtMs: Date.parse(new X509Certificate(cluster.rootCa.certificatePem).validTo),
    ...(cluster.backup && { backup: cluster.backup }),
    encryption: trafficEncryptionOf(cluster),
  }),
);

/** Returns how far a time is before (negative) or after (positive) an interval, or 0 if it is inside. */
function outside(timeMs: number, fromMs: number, toMs: number): number {
  return Math.min(timeMs - fromMs, 0) + Math.max(timeMs - toMs, 0);
}
