/** `-v`, `--mount`, `--tmpfs`, `--volumes-from` and the image's volumes, as mounts of the runtime. */
import type { ImageStore } from '#libs/images';
import { EnxameError, invalidArgument, plainVolumeLabel, type ContainerId } from '#libs/model';
import { volumeSource, type ContainerConfig, type ContainerMount, type VolumeStore } from '#libs/runtime';
import { refuseOldCopy } from '../../volumes/old-copy.js';
import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import type { HostConfigDto, MountDto } from './create-body.dto.js';
import { placeOf, type EnginePlaces } from './docker-paths.js';
import { propagations, wrongTarget } from './mount-rules.js';
import { named } from './namespaces.js';
import { tmpfsOf } from './tmpfs-options.js';

/** Podman's option for a mount whose files keep the node's owner IDs inside a container with a user namespace. */
const idMapMode = 'idmap';
/** SELinux relabelling and caching modes have no effect on this kind of node. */
const harmlessModes = new Set(['z', 'Z', 'rw', 'consistent', 'cached', 'delegated', 'default']);

export interface MountRequest {
  containerId: ContainerId;
  /** By target: existing volumes to use instead of new anonymous ones. */
  inherited?: ReadonlyMap<string, string> | undefined;
  host: HostConfigDto;
  /** Targets of `-v /path` and of the image's `VOLUME`. */
  volumeTargets: readonly string[];
  volumes: Pick<VolumeStore, 'create' | 'get'>;
  images: Pick<ImageStore, 'find' | 'rootLayers'>;
  places: EnginePlaces;
  /** Throws `not-found`. */
  find(reference: string): ContainerConfig;
}

/**
 * For each target, an explicit mount takes precedence over `--volumes-from`, which takes precedence over the image's
 * volumes.
 */
export async function mountsOf(request: MountRequest): Promise<ContainerMount[]> {
  const { host, volumes } = request;
  const asked: ContainerMount[] = [];
  for (const text of host.Binds ?? []) asked.push(await bindOf(text, request));
  for (const mount of host.Mounts ?? []) asked.push(await containerMountOf(mount, request));
  for (const [target, text] of Object.entries(host.Tmpfs ?? {})) {
    const wrong = wrongTarget(target);
    if (wrong !== undefined) throw invalidArgument(`invalid mount config for type "tmpfs": ${wrong}`);
    asked.push(tmpfsOf(target, text));
  }
  const taken = new Set<string>();
  for (const { target } of asked) {
    checkTarget(target);
    if (taken.has(trimmed(target))) throw invalidArgument(`Duplicate mount point: ${target}`);
    taken.add(trimmed(target));
  }
  const mounts = asked.map((mount) => withNodeRootPropagation(cleaned(mount), request.places.stateDir));
  // Iterate in reverse, so that the last `--volumes-from` wins.
  for (const text of [...(host.VolumesFrom ?? [])].reverse()) {
    for (const mount of mountsFrom(text, request)) {
      if (taken.has(trimmed(mount.target))) continue;
      taken.add(trimmed(mount.target));
      mounts.push(mount);
    }
  }
  for (const target of request.volumeTargets) {
    checkTarget(target);
    if (taken.has(trimmed(target))) continue;
    taken.add(trimmed(target));
    const kept = host.VolumeDriver ? undefined : request.inherited?.get(trimmed(target));
    mounts.push({
      ...(await volumeOf(kept ?? anonymousName(request.containerId, target), trimmed(target), volumes, {
        anonymous: true,
        driver: host.VolumeDriver,
      })),
      mode: '',
    });
  }
  return mounts;
}

/** Docker shows targets without a slash at the end, except for `--tmpfs`. */
function cleaned(mount: ContainerMount): ContainerMount {
  return mount.type === 'tmpfs' ? mount : { ...mount, target: trimmed(mount.target) };
}

/**
 * Makes a bind mount `rslave` by default if it contains the node's state directory or is inside it. Such a mount must
 * receive the node's unmounts, or it would keep every container's root mounted forever.
 */
function withNodeRootPropagation(mount: ContainerMount, nodeRoot: string): ContainerMount {
  if (mount.type !== 'bind') return mount;
  const isIn = (path: string, folder: string): boolean =>
    path === folder || path.startsWith(folder === '/' ? '/' : `${folder}/`);
  if (!isIn(mount.source, nodeRoot) && !isIn(nodeRoot, mount.source)) return mount;
  const { propagation } = mount;
  if (propagation === undefined) return { ...mount, propagation: 'rslave' };
  if (propagation === 'rslave' || propagation === 'rshared') return mount;
  throw invalidArgument(
    `invalid mount config: must use either propagation mode "rslave" or "rshared" when mount source is within the daemon root, daemon root: "${nodeRoot}", bind mount source: "${mount.source}", propagation: "${propagation}"`,
  );
}

function mountsFrom(text: string, request: MountRequest): ContainerMount[] {
  const [reference = '', mode = 'rw', ...more] = text.split(':');
  if (reference === '' || more.length > 0)
    throw invalidArgument(`invalid volumes-from specification: ${text}`);
  if (!['rw', 'ro', 'z', 'Z'].includes(mode)) throw invalidArgument(`invalid mode: ${mode}`);
  return named(reference, (name) => request.find(name))
    .mounts.filter((mount) => mount.type !== 'tmpfs')
    .map((mount) => ({
      ...mount,
      ...(mode === 'ro' ? { readOnly: true } : {}),
      // Volumes of `--volumes-from` are never populated from the image, even if they are empty.
      ...(mount.type === 'volume' ? { copyUp: false } : {}),
    }));
}

async function bindOf(
  text: string,
  { host: { VolumeDriver: driver }, places, volumes }: MountRequest,
): Promise<ContainerMount> {
  const parts = text.split(':');
  const [source = '', target = '', mode = '', ...more] = parts;
  if (source === '' || target === '' || more.length > 0)
    throw invalidArgument(`invalid volume specification: '${text}'`);
  const asked = mode.split(',').filter((part) => part !== '');
  const unknown = asked.find(
    (part) =>
      !['ro', 'nocopy', idMapMode].includes(part) && !harmlessModes.has(part) && !propagations.has(part),
  );
  if (unknown !== undefined) throw invalidArgument(`invalid mode: ${mode}`);
  const wrong = wrongTarget(target);
  if (wrong !== undefined) {
    throw invalidArgument(
      `invalid volume specification: '${text}': invalid mount config for type "${source.startsWith('/') ? 'bind' : 'volume'}": ${wrong}`,
    );
  }
  const readOnly = asked.includes('ro');
  const propagation = asked.find((part) => propagations.has(part));
  if (!source.startsWith('/')) {
    if (propagation !== undefined) {
      throw invalidArgument(
        `invalid volume specification: '${text}': invalid mount config for type "volume": field BindOptions must not be specified`,
      );
    }
    const volume = await volumeOf(source, target, volumes, { driver });
    return { ...volume, readOnly, copyUp: !asked.includes('nocopy'), mode: mode || 'z' };
  }
  if (asked.includes('nocopy')) throw invalidArgument(`invalid mode: ${mode}`);
  const place = placeOf(trimmed(source), places);
  return {
    type: 'bind',
    ...place,
    target,
    readOnly,
    recursive: true,
    // Docker creates a missing source of `-v` as a directory.
    ...(place.isRemade ? {} : { createSource: true }),
    mode,
    ...(asked.includes(idMapMode) ? { diskIds: true } : {}),
    ...(propagation === undefined ? {} : { propagation }),
  };
}

/** The mount must have passed `checkMount`. */
async function containerMountOf(
  mount: MountDto,
  { containerId, inherited, images, places, volumes }: MountRequest,
): Promise<ContainerMount> {
  const { Target: target = '', Source: source = '' } = mount;
  const readOnly = mount.ReadOnly ?? false;
  switch (mount.Type) {
    case 'bind': {
      const options = mount.BindOptions ?? {};
      if (options.CreateMountpoint === true) await mkdir(source, { recursive: true });
      return {
        type: 'bind',
        ...placeOf(trimmed(source), places),
        target,
        readOnly,
        recursive: options.NonRecursive !== true,
        ...(options.ReadOnlyNonRecursive === true ? { readOnlyAlone: true } : {}),
        ...(options.IdMap === true ? { diskIds: true } : {}),
        ...(options.Propagation ? { propagation: options.Propagation } : {}),
      };
    }
    case 'volume': {
      const options = mount.VolumeOptions ?? {};
      const { Name: driver, Options: driverOptions } = options.DriverConfig ?? {};
      const isPlain = (driver || 'local') === 'local' && Object.keys(driverOptions ?? {}).length === 0;
      const kept = isPlain ? inherited?.get(trimmed(target)) : undefined;
      const volume = await volumeOf(source || kept || anonymousName(containerId, target), target, volumes, {
        anonymous: source === '',
        driver,
        options: driverOptions ?? undefined,
        labels: options.Labels ?? {},
      });
      return {
        ...volume,
        readOnly,
        copyUp: options.NoCopy !== true,
        mode: 'z',
        ...(options.Subpath ? { subpath: options.Subpath } : {}),
      };
    }
    case 'image': {
      const image = images.find(source);
      if (image === undefined) throw new EnxameError('not-found', `No such image: ${withTag(source)}`);
      const subpath = mount.ImageOptions?.Subpath ?? '';
      return {
        type: 'image',
        reference: source,
        imageId: image.id,
        layers: await images.rootLayers(image.id),
        target,
        readOnly,
        ...(subpath === '' ? {} : { subpath }),
      };
    }
    case 'tmpfs': {
      const { SizeBytes, Mode, Options } = mount.TmpfsOptions ?? {};
      return {
        type: 'tmpfs',
        target,
        readOnly,
        ...(SizeBytes ? { bytesMax: SizeBytes } : {}),
        ...(Mode ? { mode: Mode } : {}),
        ...(Options?.length ? { options: Options.map((option) => option.join('=')) } : {}),
      };
    }
    default:
      throw new Error(`internal error: unexpected mount type ${mount.Type}`);
  }
}

/** Adds `:latest` to a reference without a tag, as Docker does. */
export function withTag(reference: string): string {
  const last = reference.slice(reference.lastIndexOf('/') + 1);
  return last.includes(':') || last.includes('@') ? reference : `${reference}:latest`;
}

/**
 * Derives an anonymous volume's name from the container and target, so that a volume left behind by a killed agent is
 * found again.
 */
function anonymousName(containerId: ContainerId, target: string): string {
  return createHash('sha256')
    .update(`${containerId} ${trimmed(target)}`)
    .digest('hex');
}

async function volumeOf(
  name: string,
  target: string,
  volumes: MountRequest['volumes'],
  asked: {
    anonymous?: boolean;
    driver?: string | undefined;
    options?: Record<string, string> | undefined;
    labels?: Record<string, string>;
  },
): Promise<Extract<ContainerMount, { type: 'volume' }>> {
  if (name.length === 1)
    throw invalidArgument('volume name is too short, names should be at least two alphanumeric characters');
  const volume = await volumes.create({
    name,
    ...(asked.driver ? { driver: asked.driver } : {}),
    ...(asked.options ? { options: asked.options } : {}),
    labels: asked.labels ?? {},
    anonymous: asked.anonymous ?? false,
  });
  refuseOldCopy(volume);
  const isPlain = volume.driver === undefined && volume.options === undefined;
  if (!isPlain && asked.labels?.[plainVolumeLabel] !== undefined) {
    throw new EnxameError(
      'forbidden',
      `volume ${name} uses a plugin or driver options on this node, so only an admin may deploy a service that mounts it`,
    );
  }
  return {
    type: 'volume',
    name: volume.name,
    ...volumeSource(volume),
    target,
    readOnly: false,
    copyUp: true,
  };
}

function checkTarget(target: string): void {
  const isClean = target.startsWith('/') && trimmed(target) !== '/' && !target.split('/').includes('..');
  if (!isClean) {
    throw invalidArgument(
      `invalid mount target "${target}": must be an absolute path other than "/" and must not contain ".."`,
    );
  }
}

function trimmed(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, '') || '/' : path;
}
