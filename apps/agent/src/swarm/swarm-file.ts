/**
 * This node's membership, stored on disk: how it joined its cluster, where other nodes reach it, and the managers that
 * it knows. Once the file exists, it overrides the configuration's `membership` and address.
 */
import { makeFolderSync, readIfPresent, replaceDurablySync } from '#libs/files';
import { EnxameError, type NodeConfig } from '#libs/model';
import type { ManagerRoster } from '#libs/pki';
import { join } from 'node:path';
import type { ManagerPeer } from '../node/cluster-access.js';

export interface SwarmState {
  membership: NodeConfig['membership'];
  /** Advertised to the cluster. */
  address: string;
  clusterPort: number;
  /** The address for overlay traffic, if it differs from the advertised address. */
  dataPathAddress?: string;
  managers: ManagerPeer[];
  /** The managers whose certificates are valid, as last reported by a leader. */
  roster?: ManagerRoster;
  /** When the followed cluster was restored from a backup. Absent if it never was. */
  restoredAtMs?: number;
  /** True if the node has left its cluster, but may not have removed all of the cluster's state yet. */
  leaving?: boolean;
  /** True if this node's manager must start as the only manager, keeping everything in its log. */
  forceNewCluster?: boolean;
}

export function swarmFile(stateDir: string): string {
  return join(stateDir, 'swarm.json');
}

/** Reads the file, or derives the state from the configuration if there is no file. */
export function readSwarmState(config: NodeConfig): SwarmState {
  const file = swarmFile(config.stateDir);
  const text = readIfPresent(file);
  if (text === undefined) return configuredState(config);
  try {
    return JSON.parse(text) as SwarmState;
  } catch (cause) {
    throw new EnxameError('data-damaged', `${file} is not valid JSON`, { cause });
  }
}

function configuredState(config: NodeConfig): SwarmState {
  const { membership, address, clusterPort } = config;
  const known = membership.kind === 'join' ? membership.remoteAddresses : [];
  return {
    membership,
    address,
    clusterPort,
    managers: known.map((manager) => ({ nodeId: '', address: manager })),
  };
}

/** Writes the file atomically and durably. */
export function writeSwarmState(stateDir: string, state: SwarmState): void {
  const file = swarmFile(stateDir);
  makeFolderSync(stateDir);
  replaceDurablySync(file, `${JSON.stringify(state, null, 2)}\n`);
}

/** Returns the node's configuration with its cluster membership and addresses applied. */
export function memberConfig(config: NodeConfig, state: SwarmState): NodeConfig {
  const { membership, address, clusterPort, dataPathAddress, forceNewCluster } = state;
  const force = forceNewCluster === true ? { forceNewCluster } : {};
  const dataPath = dataPathAddress === undefined ? {} : { dataPathAddress };
  return { ...config, membership, address, clusterPort, ...dataPath, ...force };
}
