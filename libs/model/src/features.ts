/**
 * Features that store something earlier versions cannot read. Every node reports the features it supports, and a feature
 * writes nothing until all managers support it. Pure.
 */
import type { ClusterView } from './changes.js';
import type { Node } from './objects.js';

/**
 * Each feature with the first version that has it. `enxame upgrade` refuses to go below that version once the cluster uses
 * the feature, so a new entry needs a version that no earlier build has had. Names are stored: never change one.
 */
export const features = {
  alerts: '0.6.0',
  'api-tokens': '0.3.0',
  // Stores the state of repositories. It also tells the leader which nodes apply retention per line.
  'backup-lines': '0.7.0',
  'backup-target': '0.6.0',
  'built-images': '0.5.0',
  certificates: '0.4.0',
  // Imported certificates, the addresses at which an order failed, and `ordersPrivateNames`. All are in the tables of `certificates`.
  'certificate-moves': '0.5.0',
  // Alert destinations for Teams, Telegram and Mattermost.
  'chat-alerts': '0.7.0',
  // `enxame exec`, `run` and `forward`. It has no table.
  commands: '0.6.0',
  // Stored in files next to the Raft log, not in a table. It tells managers which of them keep a copy.
  'event-history': '0.6.0',
  deployments: '0.7.0',
  gateway: '0.4.0',
  // Stores nothing. It tells the leader which nodes can wake a service.
  waking: '0.5.0',
  'volume-backups': '0.6.0',
  // Leases, and automatic promotions. On a node it means that it can hold and renew leases.
  'volume-failover': '0.8.0',
  'volume-locations': '0.3.0',
  'volume-homes': '0.5.0',
  // Adds each volume's backup listing and last restore to the records of `volume-backups`, and stores the queue of volume
  // operations. A node that reports this feature can undo a restore.
  'volume-protection': '0.7.0',
  // Standby copies and their promotions.
  'volume-standbys': '0.7.0',
  // Locks on volumes, and the fields of a move that copies while its tasks run.
  'volume-transfers': '0.6.0',
  // The snapshots of deployments. On a node it means that it can take and restore them.
  'stack-snapshots': '0.7.0',
  // Stores nothing. It tells the leader which nodes accept the DNS names that each stack declares.
  'stack-names': '0.8.0',
  // Stores nothing. It tells the leader which nodes read `EndpointItem.targetPorts`. Early builds of 0.9.0 do not.
  'task-ports': '0.9.0',
  // Stores nothing new. It tells the leader that its successors end the holds of a deployment's jobs. Early builds of 0.9.0 do not.
  'job-holds': '0.9.0',
  stats: '0.3.0',
  cron: '0.4.0',
  'cron-control': '0.5.0',
  // Stores nothing. It tells the leader which nodes accept the list of external servers that must stay reachable even
  // if an overlay network uses the same addresses.
  'outside-hosts': '0.7.0',
  placement: '0.4.0',
  // The labels of private ports. It has no table, but an older leader would open the ports to everybody.
  'private-ports': '0.6.0',
  rollouts: '0.4.0',
  // The archive of rollout records. On a node it also means that tasks report how long they have run.
  'rollout-records': '0.7.0',
  // Waiting, streaming and abandoned requests, in the request counts of `rollouts`.
  'unanswered-requests': '0.5.0',
  autoscaling: '0.4.0',
  'depends-on': '0.4.0',
  sites: '0.5.0',
  // The `failure` in a task's status. It has no table.
  'failure-kinds': '0.5.0',
} as const satisfies Record<string, string>;

export type FeatureName = keyof typeof features;

export const supportedFeatures: readonly string[] = Object.keys(features).sort();

/**
 * Returns the managers that have not reported support for the feature. The feature may write only while there are none.
 */
export function managersWithout(view: Pick<ClusterView, 'managers'>, feature: string): Readonly<Node>[] {
  return view.managers().filter(({ description }) => description.features?.includes(feature) !== true);
}

/** Why a node with these features cannot become a manager of the cluster; undefined if it can. */
export function managerRefusal(
  view: Pick<ClusterView, 'cluster'>,
  node: Pick<Node['description'], 'hostname' | 'features'>,
): string | undefined {
  const missing = Object.entries(view.cluster?.features ?? {}).filter(
    ([feature]) => node.features?.includes(feature) !== true,
  );
  if (missing.length === 0) return undefined;
  const needs = missing.map(([feature, since]) => `${feature} (Enxame ${since} or newer)`).join(', ');
  return `node ${node.hostname} cannot be a manager: this cluster uses ${needs}, which the node does not support. Upgrade the node first`;
}
