/** Finds the machine's own node, whose network namespace the first node of a local cluster shares. */
import { existsSync } from 'node:fs';
import { machineNode } from '#libs/configuration';
import { stateRoot } from './layout.js';

export type OwnNode = 'none' | 'standalone' | 'member';

/** A node that is stopped counts too, because its containers and rules stay in place. */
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
