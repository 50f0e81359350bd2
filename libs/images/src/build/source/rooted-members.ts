/** Yields a subtree of an image, with names relative to the image's root. */
import { readArchive } from '../../archive/tar-reader.js';
import type { CopyTarget } from '../copy.js';
import type { SourceMember } from './source-tree.js';

const membersMax = 4_000_000;

/** `tar` holds the contents of the last entry in `onTheWay`. The other entries are its parent directories. */
export async function* membersFromRoot(
  tar: AsyncIterable<Buffer>,
  onTheWay: CopyTarget['existing'],
): AsyncGenerator<SourceMember> {
  const folders = onTheWay.filter(({ type }) => type === 'folder');
  for (const { path, mode, uid, gid, mtimeSeconds } of folders) {
    const nothing = { link: '', device: { major: 0, minor: 0 }, xattrs: new Map() };
    yield { name: path, type: 'folder', mode, uid, gid, mtimeSeconds, ...nothing, content: none() };
  }
  const top = folders.at(-1)?.path ?? '';
  for await (const member of readArchive(tar, { membersMax, mayBeEmpty: true })) {
    const link = member.type === 'link' ? `${top}/${member.link}` : member.link;
    yield { ...member, name: `${top}/${member.name}`, link };
  }
}

async function* none(): AsyncGenerator<Buffer> {}
