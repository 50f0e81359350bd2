/** What the cluster stores about the gateways' failover, and what the gateways are told of it. Each table has at most one row. */
import type { FailoverItem } from '#libs/gateway';
import { FeatureTable, historyOf, type ClusterView, type ObjectMeta } from '#libs/model';
import type { ItemKind } from '../../cluster/sessions/index.js';

export const failoverId = 'failover';

export interface Provider {
  names: string[];
  ttlSeconds: number;
  /** Exactly one of these two is set. The API never returns the token. */
  command?: string | undefined;
  cloudflareToken?: string | undefined;
}

export interface FailoverSettings extends ObjectMeta, Provider {
  id: string;
  /** The time of the cluster's last restore when these settings were made, or 0. */
  restoredAtMs: number;
}

export const failoverSettings = new FeatureTable<FailoverSettings>({ name: 'gateway-failover/settings' });

/** All lists are sorted. */
export interface GatewaySet {
  nodeIds: string[];
  nodeNames: string[];
  addresses: string[];
}

/** Written by the leader before and after each call to the provider. */
export interface Publication extends ObjectMeta {
  id: string;
  /** What the last call was to publish, and with which version of the settings. */
  wanted: GatewaySet;
  settingsVersion: number;
  /** The nodes of all calls since the last one that succeeded, and of that one. */
  reachableNodeIds: string[];
  /** When the last call succeeded. Absent while it runs, and if it has failed. */
  confirmedAtMs?: number | undefined;
  /** The last set that the provider has accepted. */
  published?: GatewaySet;
  /** That set's TTL, and how long resolvers may keep an answer from before the last call, or one with another set. */
  caches?: { ttlSeconds: number; anyUntilMs: number; outdatedUntilMs: number };
  /** `detail` may quote the command's output, so only admins see it. */
  failure?: { reason: string; detail: string; count: number; retryAtMs: number } | undefined;
}

export const publications = new FeatureTable<Publication>({
  name: 'gateway-failover/publication',
  isStatus: true,
  events: {
    type: 'gateway-failover',
    isHistory: true,
    attributes: ({ published }) => ({ nodes: published?.nodeNames.join(', ') ?? '' }),
  },
});

export const storedSettings = (view: ClusterView) => failoverSettings.rows(view).get(failoverId);
export const publicationOf = (view: ClusterView) => publications.rows(view).get(failoverId);

/** Undefined also after a restore, because the cluster may be a copy that runs beside the original. */
export function activeSettings(view: ClusterView): Readonly<FailoverSettings> | undefined {
  const settings = storedSettings(view);
  return settings?.restoredAtMs === historyOf(view.cluster).atMs ? settings : undefined;
}

export const failoverItemKind: ItemKind = {
  kind: 'gateway-failover/published',
  audience: ({ description }) => description.features?.includes('gateway-failover') === true,
  ids: () => [failoverId],
  build(view): FailoverItem | undefined {
    const settings = activeSettings(view);
    const nodeIds = publicationOf(view)?.reachableNodeIds ?? [];
    return (
      settings && {
        kind: 'gateway-failover/published',
        id: failoverId,
        nodeIds,
        ttlMs: settings.ttlSeconds * 1_000,
      }
    );
  },
  onChange({ table }, _view, rebuild) {
    if (table === failoverSettings.name || table === publications.name) rebuild(failoverId);
  },
};
