/** IDs that are derived by hashing, so that they stay the same across restarts. */
import type { NodeConfig } from '#libs/model';
import { createHash } from 'node:crypto';
import type { PredefinedIds } from './network-events.js';

export function predefinedNetworkIds({
  clusterName,
  nodeName,
}: Pick<NodeConfig, 'clusterName' | 'nodeName'>): PredefinedIds {
  const id = (name: string): string => sha256(`${clusterName}/${nodeName}/${name}`);
  return { bridge: id('bridge'), host: id('host'), none: id('none') };
}

/** The length of the ID prefix that lists show. A shorter prefix could be another network's name. */
const shownIdLength = 12;

/** Finds a predefined network by name, ID or ID prefix. */
export function predefinedNetwork(ids: PredefinedIds, reference: string): keyof PredefinedIds | undefined {
  const isMeant = (name: keyof PredefinedIds): boolean =>
    name === reference || (reference.length >= shownIdLength && ids[name].startsWith(reference));
  return (['bridge', 'host', 'none'] as const).find(isMeant);
}

/** Returns the ID of a container's endpoint on a network. */
export function endpointId(containerId: string, networkId: string): string {
  return sha256(`${containerId}/${networkId}`);
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
