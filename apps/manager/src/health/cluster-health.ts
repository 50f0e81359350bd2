/** `enxame status`: each node's disk, clock and certificate, why services are not running, and the last backup. */
import {
  nodeHealth,
  trafficEncryptionOf,
  type ClusterHealth,
  type GatheredHealth,
  type Node,
  type NodeHealth,
} from '#libs/model';
import { X509Certificate } from 'node:crypto';
import type { ApiDependencies } from '../api/edge/providers.js';
import type { EngineClient } from '../api/engine/engine-client.js';
import { requireCluster } from '../swarm/swarm.presenter.js';
import { serviceHealth } from './service-health.js';
import { probeSilentNode } from './silent-node.js';
import { addEvidence } from './task-evidence.js';

const askedAtOnce = 32;
const answerWaitMs = 3_000;
/** Ports that swallow packets take their time. */
const checkWaitMs = 9_000;

export async function gatherHealth(
  { store, clock }: Pick<ApiDependencies, 'store' | 'clock'>,
  client: Pick<EngineClient, 'call' | 'open'>,
  probesLinks: boolean,
): Promise<ClusterHealth> {
  const notYetValid = new Set<string>();
  /** A node that is down, silent or of a version that has no such answer tells nothing. */
  async function ask(node: Readonly<Node>, isCheck = false): Promise<GatheredHealth['health']> {
    const path = isCheck ? `${nodeHealth}?check=1` : nodeHealth;
    const askedAtMs = clock.nowMs();
    const signal = AbortSignal.timeout(isCheck ? checkWaitMs : answerWaitMs);
    const answer = await client.call(node.id, 'GET', path, undefined, signal).catch((error: Error) => {
      if ((error.cause as NodeJS.ErrnoException | undefined)?.code === 'CERT_NOT_YET_VALID')
        notYetValid.add(node.id);
    });
    if (answer?.status !== 200) return undefined;
    const health = answer.body as NodeHealth;
    return { ...health, clockAheadMs: outside(health.nowMs, askedAtMs, clock.nowMs()) };
  }

  const view = store.view();
  const cluster = requireCluster(view);
  const { rootCa, backup } = cluster;
  const all = [...view.nodes.all()];
  // All nodes probe their paths first: only then each knows which probes have reached it.
  if (probesLinks) await inTurn(all, (node) => ask(node, true));
  const nodes = await inTurn(all, async (node): Promise<GatheredHealth> => {
    const health = await ask(node);
    return {
      id: node.id,
      hostname: node.description.hostname,
      address: node.status.address,
      isManager: node.manager !== undefined,
      overlayAddress: node.status.dataPathAddress ?? node.status.address,
      hasWireGuard: node.status.linkKey !== undefined,
      ...(health === undefined ? {} : { health }),
    };
  });
  const services = [...view.services.all()].map((service) => serviceHealth(view, service, clock.nowMs()));
  // One round of each, so that a large outage does not delay the report.
  const troubled = services.flatMap(({ tasks }) => tasks).filter(({ containerId }) => containerId);
  const silent = nodes.filter(({ health }) => health === undefined);
  await Promise.all([
    ...troubled.slice(0, askedAtOnce).map((task) => addEvidence(client, task)),
    ...silent.slice(0, askedAtOnce).map(async (node) => {
      const silence = notYetValid.has(node.id) ? 'clock' : await probeSilentNode(view.nodes.get(node.id)!);
      if (silence !== undefined) node.silence = silence;
    }),
  ]);
  return {
    rootEndsAtMs: Date.parse(new X509Certificate(rootCa.certificatePem).validTo),
    ...(backup === undefined ? {} : { backup }),
    encryption: trafficEncryptionOf(cluster),
    nodes,
    services,
  };
}

async function inTurn<T, R>(items: readonly T[], ask: (item: T) => Promise<R>): Promise<R[]> {
  const answers: R[] = [];
  const next = items.entries();
  const askNext = async (): Promise<void> => {
    for (const [place, item] of next) answers[place] = await ask(item);
  };
  await Promise.all(Array.from({ length: askedAtOnce }, askNext));
  return answers;
}

/** How far a time lies before or after a span. */
function outside(timeMs: number, fromMs: number, toMs: number): number {
  return Math.min(timeMs - fromMs, 0) + Math.max(timeMs - toMs, 0);
}
