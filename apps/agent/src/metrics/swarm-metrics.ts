/** Cluster metrics under Swarm's names. Pure. */
import { swarmCountNouns, type SwarmCounts } from '#libs/model';
import type { NodeStatus } from '../node/node-status.js';
import { labelsText, type Exposition } from './exposition.js';

/** `cluster` comes from this node's manager, if it has one. */
export function addSwarm(
  out: Exposition,
  { status, hostname, cluster }: { status: NodeStatus; hostname: string; cluster: SwarmCounts | undefined },
): void {
  const { nodeId = '', role } = status;
  const gauge = (name: string, value: number, labels: Record<string, string> = {}): void =>
    out.add('gauge', name, labelsText(labels), value);
  const named = { node_id: nodeId, node_name: hostname, container_label_com_docker_swarm_node_id: nodeId };
  gauge('node_meta', 1, named);
  gauge('swarm_node_info', 1, { swarm_id: cluster?.clusterId ?? '', node_id: nodeId });
  gauge('swarm_node_manager', role === 'manager' ? 1 : 0);
  if (cluster === undefined) return;
  gauge('swarm_manager_leader', cluster.isLeader ? 1 : 0);
  for (const [state, count] of Object.entries(cluster.nodes)) gauge('swarm_manager_nodes', count, { state });
  for (const [state, count] of Object.entries(cluster.tasks))
    gauge('swarm_manager_tasks_total', count, { state });
  for (const [name, labels, value] of cluster.gauges ?? []) gauge(name, value, labels);
  for (const noun of swarmCountNouns) gauge(`swarm_manager_${noun}_total`, cluster[noun]);
  for (const [name, latency] of Object.entries(cluster.latencies)) out.addHistogram(name, {}, latency);
}
