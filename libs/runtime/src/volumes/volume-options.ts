/** `--opt type=nfs --opt o=addr=... --opt device=:/x` of a local volume. */
import { EnxameError } from '#libs/model';
import { flagOfOption } from '../launcher/mount-flags.js';
import type { ContainerMount } from '../contract.js';

const known = new Set(['type', 'o', 'device', 'size']);

/** Throws `invalid-argument` in Docker's words. */
export function checkVolumeOptions(options: Readonly<Record<string, string>>): void {
  for (const name of Object.keys(options)) {
    if (!known.has(name))
      throw new EnxameError('invalid-argument', `invalid option: ${JSON.stringify(name)}`);
  }
  if (options['size'] !== undefined) {
    throw new EnxameError('invalid-argument', 'quota size requested but no quota support');
  }
  for (const name of ['type', 'device'] as const) {
    const other = name === 'type' ? 'device' : 'type';
    const given = Object.keys(options).length > 0 && options[other];
    if (given && !options[name])
      throw new EnxameError('invalid-argument', `missing required option: ${JSON.stringify(name)}`);
  }
  if (options['o'] !== undefined && !options['device'])
    throw new EnxameError('invalid-argument', 'missing required option: "device"');
}

/**
 * Returns the existing volume if the request has the same driver and options, or specifies none. Throws `conflict`
 * otherwise.
 */
export function sameOrConflict(
  volume: LocalVolume,
  options: Readonly<Record<string, string>>,
  driver: string,
): LocalVolume {
  const owner = volume.driver ?? 'local';
  if (driver !== '' && driver !== owner)
    throw new EnxameError(
      'conflict',
      `create ${volume.name}: conflict: volume name must be unique: ${volume.name} already exists with the driver ${owner}`,
    );
  const names = Object.keys(options);
  const has = volume.options ?? {};
  const isSame =
    names.length === 0 ||
    (names.length === Object.keys(has).length && names.every((name) => has[name] === options[name]));
  if (isSame) return volume;
  throw new EnxameError(
    'conflict',
    `create ${volume.name}: a volume named ${volume.name} already exists with different options`,
  );
}

/** Source of a volume's mount: its own folder, the folder that its options name, or a file system. */
export function volumeSource(
  volume: LocalVolume,
): Pick<Extract<ContainerMount, { type: 'volume' }>, 'source' | 'filesystem' | 'driver'> {
  if (volume.driver !== undefined) return { source: volume.source, driver: volume.driver };
  const { type, device, o = '' } = volume.options ?? {};
  if (!type || !device) return { source: volume.source };
  const options = o.split(',').filter((option) => option !== '' && option !== 'rw' && option !== 'defaults');
  if (options.includes('bind') || options.includes('rbind')) return { source: device };
  return {
    source: volume.source,
    filesystem: {
      type,
      device,
      flags: options.flatMap((option) => flagOfOption[option] ?? []),
      options: options.filter((option) => flagOfOption[option] === undefined),
    },
  };
}

export interface LocalVolume {
  name: string;
  /** Folder that is mounted. */
  source: string;
  labels: Record<string, string>;
  createdAtMs: number;
  /** Created without a user-chosen name, for one container. */
  anonymous: boolean;
  /**
   * A plugin's options, or `type`, `o` and `device` of what to mount. A local volume without any is just its directory.
   */
  options?: Record<string, string>;
  /** The volume's plugin, and whether all nodes see the same volume. Absent for a local volume. */
  driver?: string;
  scope?: 'global' | 'local';
  /** The id of the volume move that copied this volume here from another node. */
  moveId?: string;
  notes?: VolumeNotes;
}

/** What the node has learned about a volume from its cluster. */
export interface VolumeNotes {
  /** The volume is pinned, and a service mounts it. */
  isPinned?: boolean;
  /** The replica whose next task gets this anonymous volume. */
  replica?: { serviceId: string; slot: number; target: string } | undefined;
  /** By service name: the image of the last task that became healthy on these files. */
  images?: Record<string, { id: string; reference: string }>;
  /** The volume's mounts (`mountsIn`) at its standby's last round. If one is gone, its data counts as missing. */
  mounts?: Record<string, number> | undefined;
  /** The user has chosen this copy, so a task that waits for its data starts even if it is empty. */
  isChosen?: true | undefined;
  /** Set to `diskAbsenceOf` if this volume was created, arrived or was chosen while the volumes' disk was missing. */
  diskAbsence?: string;
  /** The move that left this copy behind. */
  leftBy?: string;
  /** The host name of that move's target. Absent once the user has chosen this copy again. */
  movedTo?: string | undefined;
  /**
   * True if no container may mount this copy, which a move left behind. Without it, as after a move in formats 2
   * to 4, only the tasks of pinned volumes are blocked.
   */
  isClosed?: boolean;
}
