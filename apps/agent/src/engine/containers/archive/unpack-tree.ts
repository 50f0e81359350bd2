/** Unpacks a tar stream into a container's directory. */
import { DamagedArchive, readArchive, type ArchiveMember } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import type { UserNamespace } from '#libs/runtime';
import { execFile } from 'node:child_process';
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  futimesSync,
  lchownSync,
  linkSync,
  lutimesSync,
  mkdirSync,
  openSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeSync,
  readdirSync,
} from 'node:fs';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { ownerOnNode, type Owner } from './owners.js';
import { below, errorCodeOf, openFolder, RootedTree, statOf, type Located } from './rooted-tree.js';

const run = promisify(execFile);
const { O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW } = constants;

export interface UnpackOptions {
  /** The container's root. */
  root: string;
  /** The destination directory, as an absolute path inside the container. */
  into: string;
  from: Readable;
  /** Refuses to replace a directory with a file, or a file with a directory. */
  noOverwriteDirNonDir: boolean;
  /** Owner of all files, instead of those in the archive. */
  owner: Owner | undefined;
  /** The container's user namespace, if the owners must be mapped to the node's IDs on disk. */
  users?: UserNamespace | undefined;
}

/** Throws `invalid-argument` if the archive is unreadable or would overwrite something that it must not. */
export async function unpackTree(options: UnpackOptions): Promise<void> {
  // If reading stops early, the connection must stay open for the response.
  const source = options.from.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
  try {
    for await (const member of readArchive(source, { membersMax: Infinity, mayBeEmpty: true }))
      await unpackMember(options, member);
  } catch (error) {
    // Discard the rest of the upload, so that it does not block the connection.
    options.from.resume();
    if (error instanceof DamagedArchive)
      throw new EnxameError('invalid-argument', `cannot read the archive: ${error.why}`, { cause: error });
    if (errorCodeOf(error) === 'EOVERFLOW') {
      throw new EnxameError(
        'failed-precondition',
        'cannot copy files into a tmpfs mount, because the container uses a user namespace',
        { cause: error },
      );
    }
    throw error;
  }
}

async function unpackMember(options: UnpackOptions, member: ArchiveMember): Promise<void> {
  const name = cleanName(member.name);
  if (name === '') return;
  const tree = new RootedTree(options.root);
  try {
    await place(options, tree, name, member);
  } finally {
    tree.close();
  }
}

/** Normalizes the name. Throws if it contains `..`, which could escape the destination. */
function cleanName(name: string): string {
  const parts = name.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.includes('..'))
    throw invalidArgument(`invalid archive: ${JSON.stringify(name)} points outside the destination`);
  return parts.join('/');
}

async function place(
  options: UnpackOptions,
  tree: RootedTree,
  name: string,
  member: ArchiveMember,
): Promise<void> {
  const at = name.lastIndexOf('/');
  const parent = makeFolders(tree, options.into, at < 0 ? '' : name.slice(0, at), options);
  const own = name.slice(at + 1);
  const target: Located = { folder: parent, name: own, path: name };
  const existing = statOf(parent, own);
  const isFolder = member.type === 'folder';
  if (existing !== undefined) {
    const wasFolder = existing.isDirectory();
    if (options.noOverwriteDirNonDir && wasFolder !== isFolder) {
      throw invalidArgument(
        wasFolder
          ? `cannot overwrite directory "/${name}" with non-directory "${options.into}"`
          : `cannot overwrite non-directory "/${name}" with directory "${options.into}"`,
      );
    }
    if (!(wasFolder && isFolder)) removeTree(parent, own);
  }
  await make(options, tree, target, member, existing?.isDirectory() === true && isFolder);
}

async function make(
  options: UnpackOptions,
  tree: RootedTree,
  { folder, name }: Located,
  member: ArchiveMember,
  isThere: boolean,
): Promise<void> {
  const where = below(folder, name);
  switch (member.type) {
    case 'folder': {
      if (!isThere) mkdirSync(where, { mode: 0o700 });
      const opened = openFolder(folder, name);
      try {
        setAttributes(opened, member, options);
      } finally {
        closeSync(opened);
      }
      return;
    }
    case 'symlink':
      symlinkSync(member.link, where);
      lchown(where, member, options);
      lutimesSync(where, new Date(), member.mtimeSeconds);
      return;
    case 'link': {
      const source = tree.locate(`${options.into}/${cleanName(member.link)}`, { follow: false });
      if (source?.stats === undefined || source.name === '')
        throw invalidArgument(`invalid archive: link target ${member.link} does not exist`);
      linkSync(below(source.folder, source.name), where);
      return;
    }
    case 'fifo':
    case 'character':
    case 'block':
      await makeNode(folder, name, member.type, member);
      lchown(where, member, options);
      return;
    case 'file':
      return makeFile(where, member, options);
    default:
      return;
  }
}

async function makeFile(where: string, member: ArchiveMember, options: UnpackOptions): Promise<void> {
  const opened = openSync(where, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0o600);
  try {
    for await (const chunk of member.content) {
      for (let done = 0; done < chunk.length; ) done += writeSync(opened, chunk, done);
    }
    setAttributes(opened, member, options);
  } finally {
    closeSync(opened);
  }
}

/** Sets the owner before the mode, because changing the owner clears the setuid bit. */
function setAttributes(opened: number, member: ArchiveMember, options: UnpackOptions): void {
  const { uid, gid } = ownerOf(member, options);
  fchownSync(opened, uid, gid);
  fchmodSync(opened, member.mode);
  futimesSync(opened, member.mtimeSeconds, member.mtimeSeconds);
}

function lchown(where: string, owner: Partial<Owner>, options: UnpackOptions): void {
  const { uid, gid } = ownerOf(owner, options);
  lchownSync(where, uid, gid);
}

function ownerOf({ uid = 0, gid = 0 }: Partial<Owner>, { owner, users }: UnpackOptions): Owner {
  return ownerOnNode(owner ?? { uid, gid }, users);
}

/** Node.js has no mknod(2). The command `mknod` reaches the folder through this process's open descriptor. */
async function makeNode(
  folder: number,
  name: string,
  type: 'fifo' | 'character' | 'block',
  { device, mode }: ArchiveMember,
): Promise<void> {
  const kind = ({ fifo: 'p', character: 'c', block: 'b' } as const)[type];
  const numbers = kind === 'p' ? [] : [String(device.major), String(device.minor)];
  const path = `/proc/${process.pid}/fd/${folder}/${name}`;
  await run('mknod', ['-m', mode.toString(8), path, kind, ...numbers]);
}

/** Returns the descriptor of an entry's parent directory, creating any missing directories. */
function makeFolders(tree: RootedTree, into: string, path: string, options: UnpackOptions): number {
  let current = into;
  let found = tree.locate(into, { follow: true });
  for (const part of path.split('/').filter((name) => name !== '')) {
    const next = `${current}/${part}`;
    let inner = tree.locate(next, { follow: true });
    if (inner?.stats === undefined && found !== undefined) {
      mkdirSync(below(found.folder, part), { mode: 0o755 });
      lchown(below(found.folder, part), {}, options);
      inner = tree.locate(next, { follow: true });
    }
    found = inner;
    current = next;
  }
  if (found?.stats?.isDirectory() !== true || found.name !== '') {
    throw invalidArgument(`invalid archive: ${current} is not a directory`);
  }
  return found.folder;
}

function removeTree(folder: number, name: string): void {
  const stats = statOf(folder, name);
  if (stats === undefined) return;
  if (!stats.isDirectory()) return unlinkSync(below(folder, name));
  const inner = openFolder(folder, name);
  try {
    for (const child of readdirSync(below(inner, ''))) removeTree(inner, child);
  } finally {
    closeSync(inner);
  }
  rmdirSync(below(folder, name));
}
