/**
 * Membership of this node, on disk: how it came to its cluster, where the others reach it, and the managers it knows. Once
 * the file is there it rules, and the configuration's `membership` and address are history.
 */
import { makeFolderSync, replaceDurablySync } from '#libs/files';
import { EnxameError, type NodeConfig } from '#libs/model';
import type { ManagerRoster } from '#libs/pki';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ManagerPeer } from '../session/known-managers.js';

export interface SwarmState {
  membership: NodeConfig['membership'];
  /** Advertised to the cluster. */
  address: string;
  clusterPort: number;
  /** Where overlay traffic goes, where that is not the advertised address. */
  dataPathAddress?: string;
  managers: ManagerPeer[];
  /** Whose manager certificates are in force, as a leader last said. */
  roster?: ManagerRoster;
  /** When the cluster that this node follows came from a backup; absent: never. */
  restoredAtMs?: number;
  /** The node has left its cluster, and may not yet have removed all that was of it. */
  leaving?: boolean;
  /** The manager of this node is to begin its next start as the only one, with all that its log holds. */
  forceNewCluster?: boolean;
}

export function swarmFile(stateDir: string): string {
  return join(stateDir, 'swarm.json');
}

/** The file's content, or what the configuration says while there is none. */
export function readSwarmState(config: NodeConfig): SwarmState {
  const file = swarmFile(config.stateDir);
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return configuredState(config);
  }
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

/** Whole or not at all, and on disk when it returns. */
export function writeSwarmState(stateDir: string, state: SwarmState): void {
  const file = swarmFile(stateDir);
  makeFolderSync(stateDir);
  replaceDurablySync(file, `${JSON.stringify(state, null, 2)}\n`);
}

/** The node's configuration as its cluster sees it. */
export function memberConfig(config: NodeConfig, state: SwarmState): NodeConfig {
  const { membership, address, clusterPort, dataPathAddress, forceNewCluster } = state;
  const force = forceNewCluster === true ? { forceNewCluster } : {};
  const dataPath = dataPathAddress === undefined ? {} : { dataPathAddress };
  return { ...config, membership, address, clusterPort, ...dataPath, ...force };
}
