/**
 * Docker's own places on a node. Programs that manage containers or read their logs and volumes are deployed with binds
 * of them (Portainer, Traefik, cAdvisor, Promtail), and find what this node's engine has there.
 */
import type { ContainerMount } from '#libs/runtime';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

export interface EnginePlaces {
  /** Folder of all that the node keeps. */
  stateDir: string;
  /** The node's API as its users have it, and the same in a folder of its own, for containers. Absent: not there. */
  api?: { socket: string; otherSockets?: readonly string[]; socketOfContainers: string };
}

const dockerSockets = ['/var/run/docker.sock', '/run/docker.sock'];
const dockerRoot = '/var/lib/docker';

type Bind = Extract<ContainerMount, { type: 'bind' }>;

/**
 * Source of a bind mount, which for Docker's own paths is ours. `shown`: the path as it was asked for, where that is
 * another one.
 */
export function placeOf(
  path: string,
  { api, stateDir }: EnginePlaces,
): Pick<Bind, 'source' | 'shown' | 'isRemade'> {
  if (api !== undefined && [api.socket, ...(api.otherSockets ?? []), ...dockerSockets].includes(path))
    return { source: api.socketOfContainers, shown: path, isRemade: true };
  if (path !== dockerRoot && !path.startsWith(`${dockerRoot}/`)) return { source: path };
  const own = join(stateDir, path.slice(dockerRoot.length));
  return existsSync(own) ? { source: own, shown: path } : { source: path };
}
