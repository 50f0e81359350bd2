/** Finds the node that `enxame restore --from` restores into, and starts it on the restored state. */
import type { DockerNode } from '#libs/api-client';
import { describeError, type NodeConfig } from '#libs/model';
import { spawnSync } from 'node:child_process';
import { socketClient } from '../api.js';
import { waitFor } from '../dev/engine-client.js';
import { runRoot, stateRoot } from '../dev/layout.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { UserError } from '../user-error.js';
import { nodeOfState, type NodeChoice } from './node-of-state.js';
import { isRunning, type OpenBackup } from './restore.js';

/** Long enough for an emulated machine. */
const startWaitMs = 600_000;

export interface RestoredNode {
  config: NodeConfig;
  /** Whether systemd runs the node as enxame.service. */
  isInstalled: boolean;
}

/** This machine's node, unless the options or the Docker context name a node of a local cluster. */
export function findRestoredNode(choice: NodeChoice): RestoredNode {
  if (process.getuid?.() !== 0)
    throw new UserError('a restore must run as root on the new machine: use sudo');
  if (choice.stateDir ?? choice.config) return { config: nodeOfState(choice), isInstalled: false };
  const local = new RegExp(`^unix://${runRoot}/([\\w-]+/node-\\d+)\\.sock$`).exec(
    currentEndpoint().host,
  )?.[1];
  return {
    config: nodeOfState({ stateDir: local && `${stateRoot}/${local}` }),
    isInstalled: local === undefined,
  };
}

interface SwarmInfo {
  NodeID: string;
  LocalNodeState: string;
  Error?: string;
}

/** Resolves once the node is ready in the restored cluster. */
export async function startNode(
  { config, isInstalled }: RestoredNode,
  { head, cluster }: OpenBackup,
): Promise<void> {
  const api = socketClient(config.apiSocket, 60_000);
  const swarm = async (): Promise<SwarmInfo> => (await api.json<{ Swarm: SwarmInfo }>('GET', '/info')).Swarm;
  if (!(await isRunning(config))) {
    if (!isInstalled || spawnSync('systemctl', ['start', 'enxame.service']).status !== 0)
      throw new UserError(
        'the node is not running. Start it, then run the same command again to restore images and volumes',
      );
  } else if ((await swarm()).LocalNodeState === 'inactive') {
    // An agent reads its membership only when it starts. Its supervisor starts it again.
    await api.json('POST', '/_enxame/shutdown?containers=keep');
  }
  await waitFor('the node to start', startWaitMs, async () => {
    const { NodeID: id, LocalNodeState: state, Error: error } = await swarm();
    if (id && id !== head.nodeId)
      throw new UserError('this node has joined another cluster since the restore began');
    if (state === 'locked')
      await api.json('POST', '/swarm/unlock', { body: { UnlockKey: cluster.unlockKey } });
    if (error) throw new Error(error);
    return (await api.json<DockerNode>('GET', `/nodes/${head.nodeId}`)).Status.State === 'ready' || undefined;
  }).catch((cause: unknown) => {
    throw cause instanceof UserError
      ? cause
      : new UserError(`${describeError(cause)}. Once it runs, run the same command again`);
  });
}
