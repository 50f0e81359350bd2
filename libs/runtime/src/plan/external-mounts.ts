/**
 * Mounts that the shim prepares for an external runtime, which then binds them. Either the runtime could not create
 * them itself, or the root of a user namespace could not reach their source. Pure.
 */
import type {
  BindMount,
  FilesystemMount,
  IdMaps,
  LaunchOperation,
  MemoryFile,
} from '../launcher/launch-plan.js';

/** A directory that every user can enter. Each shim has its own private mounts there. */
const places = '/run/enxame-places';
const placesMount: FilesystemMount = {
  kind: 'mount',
  type: 'tmpfs',
  source: 'tmpfs',
  target: places,
  flags: ['nosuid', 'nodev'],
  options: ['mode=755', 'size=64k'],
};

export type Placed = BindMount | MemoryFile;

export interface Places {
  /** The path at which the runtime finds each prepared mount. */
  paths: ReadonlyMap<LaunchOperation, string>;
  /** The operations that the shim executes. */
  operations: LaunchOperation[];
}

/** `own` has the plan's other operations that the shim executes: the root, and files in it. */
export function externalMountsFor(
  operations: readonly LaunchOperation[],
  own: readonly LaunchOperation[],
  maps: IdMaps | undefined,
): Places {
  const placed = operations.filter((one): one is Placed => isPlaced(one, maps !== undefined));
  if (placed.length === 0 && maps === undefined) return { paths: new Map(), operations: [...own] };
  const paths = new Map(placed.map((one, i) => [one, `${places}/${i}`]));
  const moved = [...paths].map(
    ([one, path]): LaunchOperation =>
      one.kind === 'bind' ? { ...one, target: path, flags: [] } : { ...one, path },
  );
  return {
    paths,
    operations: [placesMount, ...own, ...moved].map((one) =>
      maps === undefined ? one : forUsers(one, maps),
    ),
  };
}

function isPlaced(operation: LaunchOperation, isMapped: boolean): boolean {
  if (operation.kind === 'memory-file') return true;
  if (operation.kind !== 'bind') return false;
  return isMapped || operation.subpath !== undefined || operation.mountNamespace !== undefined;
}

/**
 * Adapts an operation to a user namespace: the root must be reachable by the container's root user, and files must
 * belong to the container's users.
 */
function forUsers(operation: LaunchOperation, maps: IdMaps): LaunchOperation {
  if (operation.kind === 'overlay-root') return { ...operation, mountPoint: `${places}/root` };
  if (operation.kind !== 'file' && operation.kind !== 'memory-file') return operation;
  return { ...operation, uid: onNode(maps.uids, operation.uid), gid: onNode(maps.gids, operation.gid) };
}

/** Maps a container's ID to the node's. An unmapped ID becomes that of the container's root. */
function onNode(lines: string, id: number): number {
  const mappings = mappingsOf(lines);
  const found = mappings.find(({ containerID, size }) => id >= containerID && id < containerID + size);
  return found === undefined ? (mappings[0]?.hostID ?? 0) : found.hostID + id - found.containerID;
}

/** Converts the lines of an ID map to a bundle's format. */
export function mappingsOf(lines: string): { containerID: number; hostID: number; size: number }[] {
  return lines
    .trim()
    .split('\n')
    .map((line) => line.split(' ').map(Number))
    .map(([containerID = 0, hostID = 0, size = 0]) => ({ containerID, hostID, size }));
}
