/** Resolves the user and group names of `--chown` and USER in the image being built. */
import type { ImageWork } from '#libs/images';
import { invalidArgument } from '#libs/model';
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import type { BuildRules } from './build-rules.js';
import { readWhole } from './read-whole.js';

const idMax = 2 ** 32 - 2;
/** The same limit applies when a container starts. */
const accountsBytesMax = 4 * 1024 * 1024;

const files = {
  user: { path: '/etc/passwd', letter: 'uid' },
  group: { path: '/etc/group', letter: 'gid' },
} as const;

/**
 * Resolves `anna`, `anna:audio` or `1000:1000` to IDs. The default group has the user's name or number, or is the
 * user's primary group if `groupOfUser` is set.
 */
export async function ownerOf(
  work: ImageWork,
  layers: readonly string[],
  chown: string,
  { groupOfUser, strangersAreRoot }: Pick<BuildRules, 'groupOfUser' | 'strangersAreRoot'>,
): Promise<{ uid: number; gid: number }> {
  const [user = '', written, ...more] = chown.split(':');
  const group = strangersAreRoot && written === '' ? undefined : written;
  if ((user === '' && !strangersAreRoot) || group === '' || more.length > 0) {
    throw invalidArgument(`invalid chown string format: ${chown}`);
  }
  const entryOf = async (kind: 'user' | 'group', name: string): Promise<{ id: number; gid?: number }> => {
    if (name === '') return { id: 0, gid: 0 };
    const entry = await knownEntry(work, layers, kind, name);
    // An unknown name is still an error if the image has no layers to look it up in.
    if (entry === undefined && strangersAreRoot && layers.length > 0) return { id: 0 };
    if (entry !== undefined) return entry;
    throw invalidArgument(
      `unable to convert uid/gid chown string to host mapping: can't find ${files[kind].letter} for ${kind} ${name}: no such ${kind}: ${name}`,
    );
  };
  const account = await entryOf('user', user);
  const gid =
    group === undefined && groupOfUser && account.gid !== undefined
      ? account.gid
      : (await entryOf('group', group ?? user)).id;
  return { uid: account.id, gid };
}

async function knownEntry(
  work: ImageWork,
  layers: readonly string[],
  kind: 'user' | 'group',
  name: string,
): Promise<{ id: number; gid?: number } | undefined> {
  const { path, letter } = files[kind];
  if (/^\d+$/.test(name)) {
    const id = Number(name);
    if (id <= idMax) return { id };
    throw invalidArgument(`invalid ${letter} ${name}: out of range`);
  }
  const text = await fileText(work, layers, path);
  const line = text?.split('\n').find((each) => each.startsWith(`${name}:`));
  const [, , id = '', gid = ''] = line?.split(':') ?? [];
  if (/^\d+$/.test(id))
    return { id: Number(id), ...(kind === 'user' && /^\d+$/.test(gid) ? { gid: Number(gid) } : {}) };
  return undefined;
}

async function fileText(
  work: ImageWork,
  layers: readonly string[],
  path: string,
): Promise<string | undefined> {
  const target = await work.lookUp(layers, path);
  const found = target.existing.find((each) => each.path === target.path);
  if (found === undefined) return undefined;
  const sizeBytes = await sizeIn(layers, found.path);
  const file = { name: `${path} in the image`, bytesMax: accountsBytesMax, type: found.type, sizeBytes };
  const bytes = await readWhole(file, async function* () {
    const tree = await work.imageTree(layers, path);
    for (const entry of tree.children('')) yield* tree.content(entry);
  });
  return bytes.toString('utf8');
}

/** Returns the size in the topmost layer that has the file. The links in `path` must already be resolved. */
async function sizeIn(layers: readonly string[], path: string): Promise<number> {
  for (const layer of layers) {
    const stats = await lstat(join(layer, path)).catch(() => undefined);
    if (stats !== undefined) return stats.size;
  }
  return 0;
}
