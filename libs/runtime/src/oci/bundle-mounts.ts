/** The `mounts` of a bundle. Splits fstab-style options into flags, propagation and the file system's own options. */
import { resolve } from 'node:path';
import type { CgroupPlan } from '../cgroup/cgroup-plan.js';
import type { BindMount, LaunchOperation, MountedPropagation } from '../launcher/launch-plan.js';
import { flagOfOption, type MountFlag } from '../launcher/mount-flags.js';
import { cgroupLinks } from '../plan/mounts.js';
import { mapOf } from './bundle-namespaces.js';
import type { Field } from './field.js';

/** Options that clear an earlier flag. */
const inverses: Readonly<Record<string, MountFlag>> = {
  rw: 'read-only',
  suid: 'nosuid',
  dev: 'nodev',
  exec: 'noexec',
  atime: 'noatime',
  diratime: 'nodiratime',
  nostrictatime: 'strictatime',
  norelatime: 'relatime',
  symfollow: 'nosymfollow',
};
const propagations = ['private', 'rprivate', 'slave', 'rslave', 'shared', 'rshared'] as const;
/** Options that this runtime accepts and ignores: defaults, and rarely used ones such as `mand`. */
const idle = new Set(['defaults', 'async', 'loud', 'silent', 'nomand', 'mand', 'noiversion']);
/** For a bind that nobody may bind again. */
const unbindables = ['unbindable', 'runbindable'] as const;

/** Mount options that this runtime handles; all others go to the file system. */
export const mountOptions: readonly string[] = [
  'bind',
  'rbind',
  'idmap',
  'ridmap',
  'tmpcopyup',
  ...Object.keys(flagOfOption),
  ...Object.keys(inverses),
  ...[...Object.keys(flagOfOption), ...Object.keys(inverses)].map((name) => `r${name}`),
  ...propagations,
  ...unbindables,
  ...idle,
];

/** What planning a bundle's mounts needs besides the mounts themselves. */
export interface MountContext {
  bundle: string;
  cgroup: CgroupPlan;
  ownsCgroup: boolean;
  /** The bundle's `linux` field, if it has the ID maps of a new user namespace. */
  users: Field | undefined;
}

interface MountOptions {
  bind: false | 'bind' | 'rbind';
  flags: MountFlag[];
  flagsRecursive: boolean;
  propagation: BindMount['propagation'] | undefined;
  unbindable: (typeof unbindables)[number] | undefined;
  /** Id-mapped mount. */
  owners: false | 'idmap' | 'ridmap';
  copyUp: boolean;
  data: string[];
}

export function readMountOptions(field: Field): MountOptions {
  const flags = new Set<MountFlag>();
  const options: Omit<MountOptions, 'flags'> = {
    bind: false,
    flagsRecursive: false,
    propagation: undefined,
    unbindable: undefined,
    owners: false,
    copyUp: false,
    data: [],
  };
  for (const item of field.list()) {
    const option = item.text();
    const propagation = propagations.find((one) => one === option);
    const unbindable = unbindables.find((one) => one === option);
    const recursive = option.startsWith('r') ? option.slice(1) : '';
    if (option === 'bind' || option === 'rbind') options.bind = option;
    else if (propagation !== undefined) options.propagation = propagation;
    else if (unbindable !== undefined) options.unbindable = unbindable;
    else if (option === 'tmpcopyup') options.copyUp = true;
    else if (option === 'idmap' || option === 'ridmap') options.owners = option;
    else if (flagOfOption[option] !== undefined) flags.add(flagOfOption[option]);
    else if (inverses[option] !== undefined) flags.delete(inverses[option]);
    else if (flagOfOption[recursive] !== undefined) {
      flags.add(flagOfOption[recursive]);
      options.flagsRecursive = true;
    } else if (inverses[recursive] !== undefined) flags.delete(inverses[recursive]);
    else if (!idle.has(option) && option !== '') options.data.push(option);
  }
  return { ...options, flags: [...flags] };
}

/** In list order, as the specification asks. */
export function planBundleMounts(mounts: Field, context: MountContext): LaunchOperation[] {
  return mounts.list().flatMap((mount) => planMount(mount, context));
}

function targetOf(mount: Field): string {
  const destination = mount.at('destination').text();
  if (destination === '') throw mount.at('destination').invalid('must not be empty');
  return destination.startsWith('/') ? destination : `/${destination}`;
}

/** Unbindable mounts, and mounts that are not binds, get their propagation after they are mounted. */
export function planMountedPropagations(mounts: Field): MountedPropagation[] {
  return mounts.list().flatMap((mount): MountedPropagation[] => {
    const { bind, propagation, unbindable } = readMountOptions(mount.at('options'));
    const isBind = bind !== false || mount.at('type').text('none') === 'bind';
    const wanted = unbindable ?? (isBind ? undefined : propagation);
    if (wanted === undefined || wanted === 'private' || wanted === 'rprivate') return [];
    return [{ kind: 'mounted-propagation', path: targetOf(mount), propagation: wanted }];
  });
}

/** Returns the mount's own ID maps, or else those of the container's user namespace. */
function ownersOf(
  mount: Field,
  { owners }: MountOptions,
  users: Field | undefined,
): Pick<BindMount, 'owners'> {
  const [uids, gids] = [mount.at('uidMappings'), mount.at('gidMappings')];
  const [hasUids, hasGids] = [uids.list().length > 0, gids.list().length > 0];
  if (hasUids !== hasGids)
    throw (hasUids ? gids : uids).invalid(
      'is required, because uidMappings and gidMappings must be set together',
    );
  if (owners === false && !hasUids) return {};
  const from = hasUids ? mount : users;
  if (from === undefined)
    throw mount
      .at('options')
      .invalid(
        `the option "${owners}" needs uidMappings and gidMappings, set either on the mount or on a new user namespace`,
      );
  const maps = { uids: mapOf(from.at('uidMappings')), gids: mapOf(from.at('gidMappings')) };
  return { owners: { ...maps, recursive: owners === 'ridmap' } };
}

function planMount(mount: Field, context: MountContext): LaunchOperation[] {
  const target = targetOf(mount);
  const type = mount.at('type').text('none');
  const options = readMountOptions(mount.at('options'));
  const owners = ownersOf(mount, options, context.users);
  if (options.bind !== false || type === 'bind') {
    const source = mount.at('source').text();
    return [
      {
        kind: 'bind',
        source: resolve(context.bundle, source),
        target,
        recursive: options.bind === 'rbind',
        flags: options.flags,
        flagsRecursive: options.flagsRecursive,
        propagation: options.propagation ?? 'rprivate',
        ...owners,
      },
    ];
  }
  if (owners.owners !== undefined) throw mount.at('type').invalid('must be "bind" for an ID-mapped mount');
  if (type === 'none') throw mount.at('type').invalid('is required unless the options include "bind"');
  if (type === 'cgroup') return planCgroupMount(target, options, context);
  return [
    {
      kind: 'mount',
      type,
      source: mount.at('source').text(type),
      target,
      flags: options.flags,
      options: options.data,
      copyUp: options.copyUp,
    },
  ];
}

/**
 * v1 gets one mount per controller on a small tmpfs, and v2 a single mount. Without a cgroup namespace, only the
 * container's own cgroup is mounted.
 */
function planCgroupMount(
  target: string,
  options: MountOptions,
  { cgroup, ownsCgroup }: MountContext,
): LaunchOperation[] {
  const flags = options.flags.filter((flag) => flag !== 'relatime');
  const inner = (name: string): string => name.replace('/sys/fs/cgroup', target);
  const bindOf = (source: string, at: string): LaunchOperation => ({
    kind: 'bind',
    source,
    target: at,
    recursive: false,
    flags,
    propagation: 'rprivate',
  });
  const [only] = cgroup.mounts;
  if (only?.type === 'cgroup2') {
    if (!ownsCgroup) return cgroup.joins.map(({ path }) => bindOf(path, target));
    return [{ kind: 'mount', type: 'cgroup2', source: 'cgroup', target, flags, options: [] }];
  }
  const writable = flags.filter((flag) => flag !== 'read-only');
  return [
    {
      kind: 'mount',
      type: 'tmpfs',
      source: 'tmpfs',
      target,
      flags: writable,
      options: ['mode=755', 'size=64k'],
    },
    ...cgroup.mounts.map(({ target: at, option }, index): LaunchOperation => {
      const source = cgroup.joins[index]?.path;
      if (!ownsCgroup && source !== undefined) return bindOf(source, inner(at));
      const data = option === undefined ? [] : [option];
      return { kind: 'mount', type: 'cgroup', source: 'cgroup', target: inner(at), flags, options: data };
    }),
    ...cgroupLinks(cgroup, target),
    ...(flags.includes('read-only') ? [{ kind: 'read-only-path', path: target } as const] : []),
  ];
}
