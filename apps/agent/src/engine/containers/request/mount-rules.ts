/** Validates the mounts of `--mount` and of services, with Docker's messages. Source: moby `volume/mounts`. */
import { requireAnswer } from '#libs/files';
import { EnxameError, invalidArgument } from '#libs/model';
import { posix } from 'node:path';
import type { MountDto } from './create-body.dto.js';
import { placeOf, type EnginePlaces } from './docker-paths.js';

export const propagations: ReadonlySet<string> = new Set([
  'private',
  'rprivate',
  'slave',
  'rslave',
  'shared',
  'rshared',
]);

type OptionsField = 'BindOptions' | 'VolumeOptions' | 'TmpfsOptions' | 'ImageOptions';

const foreignOptions: Readonly<Record<string, readonly OptionsField[]>> = {
  bind: ['VolumeOptions', 'TmpfsOptions', 'ImageOptions'],
  volume: ['BindOptions', 'ImageOptions'],
  tmpfs: ['BindOptions', 'ImageOptions'],
  image: ['BindOptions', 'VolumeOptions', 'TmpfsOptions'],
};

/** Throws `invalid-argument`, and `not-implemented` for kinds of mounts that this version does not have. */
export function checkMount(mount: MountDto): void {
  const { Target: target = '', Type: type = '' } = mount;
  const wrong = (why: string): EnxameError =>
    invalidArgument(`invalid mount config for type "${type}": ${why}`);
  if (target === '') throw wrong('field Target must not be empty');
  const misplaced = wrongTarget(target);
  if (misplaced !== undefined) throw wrong(misplaced);
  const foreign = foreignOptions[type]?.find((field) => (mount[field] ?? undefined) !== undefined);
  if (foreign !== undefined) throw wrong(`field ${foreign} must not be specified`);
  switch (type) {
    case 'bind':
      return checkBind(mount, wrong);
    case 'volume':
      return checkVolume(mount, wrong);
    case 'tmpfs':
      if (mount.Source) throw wrong('field Source must not be specified');
      return;
    case 'image':
      if (!mount.Source) throw wrong('field Source must not be empty');
      if (isOutside(mount.ImageOptions?.Subpath ?? ''))
        throw wrong('subpath must be a relative path within the image');
      return;
    case 'cluster':
    case 'npipe':
      throw new EnxameError('not-implemented', `a mount of type ${type} is not available in this version`);
    default:
      throw invalidArgument(`mount type unknown: ${JSON.stringify(type)}`);
  }
}

function checkBind({ Source, BindOptions }: MountDto, wrong: (why: string) => EnxameError): void {
  const source = Source ?? '';
  if (source === '') throw wrong('field Source must not be empty');
  if (!source.startsWith('/')) throw wrong(`invalid mount path: '${source}' mount path must be absolute`);
  const propagation = BindOptions?.Propagation;
  if (propagation && !propagations.has(propagation)) throw wrong(`invalid propagation mode: ${propagation}`);
}

function checkVolume(
  { Source, ReadOnly, VolumeOptions }: MountDto,
  wrong: (why: string) => EnxameError,
): void {
  const subpath = VolumeOptions?.Subpath ?? '';
  if (!Source && subpath !== '') throw wrong('must not set Subpath when using anonymous volumes');
  if (!Source && ReadOnly) throw wrong('must not set ReadOnly mode when using anonymous volumes');
  if (isOutside(subpath)) throw wrong('subpath must be a relative path within the volume');
}

function isOutside(subpath: string): boolean {
  return subpath.startsWith('/') || subpath.split('/').includes('..');
}

/** Returns Docker's error message if the target is not a valid mount path. */
export function wrongTarget(target: string): string | undefined {
  if (!target.startsWith('/')) return `invalid mount path: '${target}' mount path must be absolute`;
  if (posix.normalize(`${target}/`) === '/') return "invalid specification: destination can't be '/'";
  return undefined;
}

/** Throws if a bind mount's source is missing or unreadable. The mount must have passed `checkMount`. */
export async function requireSource(
  { Type, Source, BindOptions }: MountDto,
  places: EnginePlaces,
): Promise<void> {
  if (Type !== 'bind') return;
  const kind = await requireAnswer(placeOf(Source!, places).source);
  if (BindOptions?.CreateMountpoint !== true && (kind === 'missing' || kind === 'unreadable'))
    throw invalidArgument(`invalid mount config for type "bind": bind source path does not exist: ${Source}`);
}
