/** Finds the machine's own node, whose network namespace the first node of a local cluster shares. */
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { machineNode, nodeSocket } from '#libs/configuration';
import { stateRoot } from './layout.js';

export type OwnNode = 'none' | 'standalone' | 'member';

/** Also finds a node that is stopped, because its containers and rules stay in place. */
export function findOwnNode(): OwnNode {
  const directories = [stateRoot];
  try {
    directories.push(machineNode().config.stateDir);
  } catch {
    // The node's settings exist but cannot be read, so its data may be anywhere.
    return 'member';
  }
  const has = (file: string): boolean => directories.some((directory) => existsSync(`${directory}/${file}`));
  if (has('certificates/node-identity.pem')) return 'member';
  return has('engine-id') ? 'standalone' : 'none';
}

const lookIntervalMs = 1_000;

/** Resolves once the machine's node runs and is in one of these states. The wait does not keep the process alive. */
export async function untilOwnNode(...states: OwnNode[]): Promise<void> {
  // Look for the socket first, because reading the node's settings costs much more.
  while (!existsSync(nodeSocket) || !states.includes(findOwnNode()))
    await sleep(lookIntervalMs, undefined, { ref: false });
}
