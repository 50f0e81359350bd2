/**
 * Maps Docker's well-known paths to this node's equivalents. Tools that manage containers or read their logs and
 * volumes (Portainer, Traefik, cAdvisor, Promtail) are deployed with bind mounts of those paths.
 */
import type { ContainerMount } from '#libs/runtime';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

export interface EnginePlaces {
  /** The node's state directory. */
  stateDir: string;
  /**
   * The node's API sockets for users, and the one for containers, which has its own directory. Absent if there are
   * none.
   */
  api?: { socket: string; otherSockets?: readonly string[]; socketOfContainers: string };
}

const dockerSockets = ['/var/run/docker.sock', '/run/docker.sock'];
const dockerRoot = '/var/lib/docker';

type Bind = Extract<ContainerMount, { type: 'bind' }>;

/**
 * Returns the source of a bind mount, replacing Docker's paths with this node's. `shown` is the requested path, if it
 * was replaced.
 */
export function placeOf(
  path: string,
  { api, stateDir }: EnginePlaces,
): Pick<Bind, 'source' | 'shown' | 'isRemade'> {
  if (api !== undefined && [api.socket, ...(api.otherSockets ?? []), ...dockerSockets].includes(path))
    return { source: api.socketOfContainers, shown: path, isRemade: true };
  if (path !== dockerRoot && !path.startsWith(`${dockerRoot}/`)) return { source: path };
  const own = join(stateDir, path.slice(dockerRoot.length));
  // Also map a directory that does not exist yet, if it is inside one of this node's volumes.
  const volume = /^\/volumes\/[^/]+\/_data\//.exec(path.slice(dockerRoot.length))?.[0];
  const isNew = volume !== undefined && !existsSync(path) && existsSync(join(stateDir, volume));
  return existsSync(own) || isNew ? { source: own, shown: path } : { source: path };
}
