/** Servers outside the cluster that a node must still reach if an overlay network uses the same addresses. */
import type { FeatureItem } from './assignment.js';

export interface OutsideHost {
  /** A name or an IP address. */
  host: string;
  /** For warnings: `the backup target`. */
  what: string;
}

/** The first goes to all nodes, and the second to the managers. */
export const outsideHostKinds = ['outside-hosts/nodes', 'outside-hosts/managers'] as const;

export interface OutsideHostsItem extends FeatureItem {
  kind: (typeof outsideHostKinds)[number];
  hosts: OutsideHost[];
}

/** Returns nothing for a text that is not a URL with a host. */
export function outsideHostIn(url: string | undefined, what: string): OutsideHost[] {
  const host = url !== undefined && URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : '';
  return host === '' ? [] : [{ host, what }];
}
