/**
 * A feature is something that a node of the previous release cannot store or do. Every node reports its features, and a
 * new one writes nothing until all managers have it. Pure.
 */
import type { ClusterView } from './changes.js';
import type { Node } from './objects.js';

/** The oldest release whose nodes can be in a cluster with this version. */
export const previousRelease = '0.9.0';

/** Every node has these, so nothing checks for one of them. They stay known, because clusters and backups store their names. */
const commonFeatures = {
  'api-tokens': '0.3.0',
  stats: '0.3.0',
  'volume-locations': '0.3.0',
  autoscaling: '0.4.0',
  certificates: '0.4.0',
  cron: '0.4.0',
  'depends-on': '0.4.0',
  gateway: '0.4.0',
  placement: '0.4.0',
  rollouts: '0.4.0',
  'built-images': '0.5.0',
  'certificate-moves': '0.5.0',
  'cron-control': '0.5.0',
  'failure-kinds': '0.5.0',
  sites: '0.5.0',
  'unanswered-requests': '0.5.0',
  'volume-homes': '0.5.0',
  waking: '0.5.0',
  alerts: '0.6.0',
  'backup-target': '0.6.0',
  commands: '0.6.0',
  'event-history': '0.6.0',
  'private-ports': '0.6.0',
  'volume-backups': '0.6.0',
  'volume-transfers': '0.6.0',
  'backup-lines': '0.7.0',
  'chat-alerts': '0.7.0',
  deployments: '0.7.0',
  'outside-hosts': '0.7.0',
  'rollout-records': '0.7.0',
  'stack-snapshots': '0.7.0',
  'volume-protection': '0.7.0',
  'volume-standbys': '0.7.0',
  'stack-names': '0.8.0',
  'volume-failover': '0.8.0',
  'job-holds': '0.9.0',
  'task-ports': '0.9.0',
} as const;

/**
 * Each feature with the first version that has it. `enxame upgrade` refuses to go below that version once the cluster uses
 * the feature, so a new entry needs a version that no earlier build has had. Names are stored: never change one.
 */
export const features = {
  ...commonFeatures,
  // The stored counts of requests. On a node it also means that it runs `enxame.check`.
  'rollout-checks': '0.10.0',
  // Patches with `items`, which an older manager would apply without them.
  'item-patches': '0.10.0',
  'gateway-failover': '0.10.0',
  previews: '0.10.0',
  // Mutes that are stored as `KIND:NAME`, which an older leader would ignore.
  'mute-kinds': '0.10.0',
  logins: '0.10.0',
} as const satisfies Record<string, string>;

export type FeatureName = keyof typeof features;

export const supportedFeatures: readonly string[] = Object.keys(features).sort();

export const isCommonFeature = (name: string): boolean => Object.hasOwn(commonFeatures, name);

/**
 * Returns the managers that have not reported support for the feature. The feature may write only while there are none.
 */
export function managersWithout(view: Pick<ClusterView, 'managers'>, feature: string): Readonly<Node>[] {
  if (isCommonFeature(feature)) return [];
  return view.managers().filter(({ description }) => description.features?.includes(feature) !== true);
}

type Candidate = Pick<Node['description'], 'hostname' | 'features'>;

/** Why a node cannot be in a cluster with this version; undefined if it can. */
export function nodeRefusal({ hostname, features: own = [] }: Candidate): string | undefined {
  if (Object.keys(commonFeatures).every((name) => own.includes(name))) return undefined;
  return `node ${hostname} is older than the release of Enxame ${previousRelease}, and cannot work beside this version. Stop Enxame on all nodes, install the new version on each, and start them again`;
}

/** Why a node with these features cannot become a manager of the cluster; undefined if it can. */
export function managerRefusal(view: Pick<ClusterView, 'cluster'>, node: Candidate): string | undefined {
  const missing = Object.entries(view.cluster?.features ?? {}).filter(
    ([feature]) => node.features?.includes(feature) !== true,
  );
  if (missing.length === 0) return undefined;
  const needs = missing.map(([feature, since]) => `${feature} (Enxame ${since} or newer)`).join(', ');
  return `node ${node.hostname} cannot be a manager: this cluster uses ${needs}, which the node does not support. Upgrade the node first`;
}
