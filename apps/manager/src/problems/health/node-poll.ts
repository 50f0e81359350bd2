/** Polls the nodes from the leader, and keeps each node's latest report on its disk, clock, certificate and links. */
import type { DockerNode } from '#libs/api-client';
import type { ClusterView, GatheredHealth, NodeId } from '#libs/model';
import { targetBackupHealth } from '#libs/restic';
import { blockedPaths, machineFacts } from '#libs/status';
import type { ApiDependencies } from '../../api/edge/providers.js';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { presentNode } from '../../objects/nodes/node.presenter.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { clusterSettings, gatherNodes, storedHealth } from './cluster-health.js';

/** Each request costs a TLS handshake, so a large cluster is polled less often. */
const period = { minMs: 35_000, perNodeMs: 200 };

type Answers = ReadonlyMap<NodeId, GatheredHealth>;

export class NodePoll {
  readonly #deps: Pick<ApiDependencies, 'store' | 'clock' | 'log'>;
  readonly #client: Pick<EngineClient, 'call'>;
  /** Undefined until the first round has ended. */
  answers: Answers | undefined;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #isStale = false;
  #round: Promise<void> | undefined;

  constructor(deps: Pick<ApiDependencies, 'store' | 'clock' | 'log'>, client: Pick<EngineClient, 'call'>) {
    this.#deps = deps;
    this.#client = client;
  }

  /** Call when a node has come or gone, or published ports have changed. */
  markStale(): void {
    this.#isStale = true;
  }

  /**
   * Starts a round if one is due. Waits only for the first round, so that unresponsive nodes do not delay the reporting
   * of other problems.
   */
  async refresh(): Promise<void> {
    const { store, clock, log } = this.#deps;
    const pauseMs = Math.max(this.#isStale ? 0 : period.minMs, period.perNodeMs * store.view().nodes.size);
    if (Math.abs(clock.nowMs() - this.#askedAtMs) >= pauseMs)
      this.#round ??= this.#ask()
        .catch((error: unknown) => log('warn', 'cannot ask the nodes for their health', { error }))
        .finally(() => (this.#round = undefined));
    if (this.answers === undefined) await this.#round;
  }

  async #ask(): Promise<void> {
    this.#askedAtMs = this.#deps.clock.nowMs();
    this.#isStale = false;
    const stored = this.#deps.store.view().nodes;
    const wasUp = (id: NodeId): boolean => stored.get(id)?.status.state === 'ready';
    let nodes = await gatherNodes(this.#deps, this.#client, false);
    // Nodes test their links only occasionally, so probe again: a blocked port may have been opened since.
    if (blockedPaths(nodes.filter(({ id }) => wasUp(id))).length > 0)
      nodes = await gatherNodes(this.#deps, this.#client, true);
    // Drop the faults of links to nodes that were down, so that their ports do not count as blocked once they are back.
    for (const { health } of nodes)
      if (health?.links) health.links.faults = health.links.faults.filter(({ to }) => wasUp(to));
    this.answers = new Map(nodes.map((node) => [node.id, node]));
  }
}

/** Combines the nodes' stored state with their health reports. */
export function storedMachineFacts(
  view: ClusterView,
  leaderId?: string,
  answers?: Answers,
): ReturnType<typeof machineFacts> {
  const cluster = requireCluster(view);
  const all = [...view.nodes.all()];
  const nodes = all.map((node) => {
    const { health, silence } = answers?.get(node.id) ?? {};
    return { ...storedHealth(view, node), health, silence };
  });
  const shown = all.map(
    (node) => presentNode(node, { leaderId, wanted: undefined }) as unknown as DockerNode,
  );
  return machineFacts(
    shown,
    { ...clusterSettings(cluster), ...targetBackupHealth(view), nodes },
    cluster.spec,
  );
}
