/** Listens on unix sockets, where an earlier process may have left a stale socket file. */
import { EnxameError, invalidArgument } from '#libs/model';
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  rmSync,
} from 'node:fs';
import { createConnection, type Server } from 'node:net';
import { dirname } from 'node:path';
import { once } from 'node:events';

/** The kernel's limit for a socket address, without the terminating zero. */
const socketPathBytesMax = 107;

export interface SocketAccess {
  mode: number;
  /** The name or id of the socket's group. If the group does not exist, the socket's owner is not changed. */
  group?: string | undefined;
}

/** Replaces a stale socket file. Throws `conflict` if another process is listening on it. */
export async function listenUnix(server: Server, path: string, { mode, group }: SocketAccess): Promise<void> {
  if (Buffer.byteLength(path) > socketPathBytesMax) {
    throw invalidArgument(`socket path ${path} is longer than ${socketPathBytesMax} bytes`);
  }
  mkdirSync(dirname(path), { recursive: true });
  if (existsSync(path)) {
    if (await isServed(path)) {
      throw new EnxameError('conflict', `another process is listening at ${path}`);
    }
    rmSync(path, { force: true });
  }
  // The file exists as soon as it is bound, so the umask keeps other users out until its mode is set.
  const mask = process.umask(0o177);
  try {
    server.listen(path);
  } finally {
    process.umask(mask);
  }
  await once(server, 'listening');
  const groupId = group === undefined ? undefined : groupIdOf(group, readFileSync('/etc/group', 'utf8'));
  if (groupId !== undefined) chownSync(path, 0, groupId);
  chmodSync(path, mode);
}

/**
 * Listens at a path that another program may own now or take later, such as /run/docker.sock. Node deletes the bound path
 * on close, whoever owns it by then, so the socket is bound under another name and linked into place.
 */
export async function listenSharedUnix(server: Server, path: string, access: SocketAccess): Promise<void> {
  await removeDeadSocket(path);
  if (inodeAt(path) !== undefined)
    throw new EnxameError('conflict', `cannot listen at ${path}: the path belongs to another program`);
  const bound = `${path}.enxame`;
  await listenUnix(server, bound, access);
  const inode = inodeAt(bound);
  server.once('close', () => {
    if (inodeAt(path) === inode) rmSync(path, { force: true });
  });
  linkSync(bound, path);
  rmSync(bound);
}

/** Removes a socket file whose process is gone. Leaves everything else, including a socket that is merely busy. */
export async function removeDeadSocket(path: string): Promise<void> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return;
  if ((await connectError(path)) === 'ECONNREFUSED') rmSync(path, { force: true });
}

const inodeAt = (path: string): number | undefined => lstatSync(path, { throwIfNoEntry: false })?.ino;

/** `groups` is the content of /etc/group. */
function groupIdOf(group: string, groups: string): number | undefined {
  if (/^\d+$/.test(group)) return Number(group);
  const line = groups.split('\n').find((one) => one.startsWith(`${group}:`));
  return line === undefined ? undefined : Number(line.split(':')[2]);
}

/** True while a process listens at this socket. */
export async function isServed(path: string): Promise<boolean> {
  return (await connectError(path)) === undefined;
}

function connectError(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const probe = createConnection(path);
    probe.once('connect', () => {
      probe.destroy();
      resolve(undefined);
    });
    probe.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}
