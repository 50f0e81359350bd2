/** The `linux.namespaces` of a bundle, and the settings that depend on them. */
import type {
  IdMaps,
  JoinNamespace,
  LaunchOperation,
  Namespaces,
  TimeNamespace,
} from '../launcher/launch-plan.js';
import { Field } from './field.js';

const types = ['pid', 'network', 'mount', 'ipc', 'uts', 'user', 'cgroup', 'time'] as const;
export type NamespaceType = (typeof types)[number];

/** Namespaces other than the node's: new ones (''), or those at a path. */
export type NamespaceSet = ReadonlyMap<NamespaceType, string>;

export function readNamespaces(linux: Field): NamespaceSet {
  const set = new Map<NamespaceType, string>();
  for (const entry of linux.at('namespaces').list()) {
    const type = entry.at('type').oneOf(types);
    if (set.has(type)) throw entry.invalid(`"${type}" is listed twice`);
    const path = entry.at('path').text('');
    if (path !== '' && !path.startsWith('/')) throw entry.at('path').invalid('must be an absolute path');
    set.set(type, path);
  }
  if (!set.has('mount')) throw linux.at('namespaces').invalid('a container needs a mount namespace');
  return set;
}

export function planBundleNamespaces(set: NamespaceSet, linux: Field): LaunchOperation[] {
  const isNew = (type: NamespaceType): boolean => set.get(type) === '';
  return [
    {
      kind: 'namespaces',
      pid: isNew('pid'),
      network: isNew('network'),
      ipc: isNew('ipc'),
      mount: isNew('mount'),
      uts: isNew('uts'),
      cgroup: isNew('cgroup'),
    },
    ...(['pid', 'network', 'ipc', 'uts', 'cgroup', 'user', 'mount', 'time'] as const).flatMap(
      (namespace): JoinNamespace[] => {
        const path = set.get(namespace) ?? '';
        return path === '' ? [] : [{ kind: 'join-namespace', namespace, path }];
      },
    ),
    ...planIdMaps(set, linux),
    ...planClocks(set, linux.at('timeOffsets')),
  ];
}

/** Returns the namespaces that an exec enters: all that the first process created or joined. */
export function enteredBundleNamespaces(set: NamespaceSet): LaunchOperation[] {
  const namespaces: Namespaces = {
    kind: 'namespaces',
    pid: set.has('pid'),
    network: set.has('network'),
    ipc: set.has('ipc'),
    mount: true,
    uts: set.has('uts'),
    cgroup: set.has('cgroup'),
  };
  return [
    namespaces,
    ...(set.has('user') ? [{ kind: 'id-maps', uids: '', gids: '' } as const] : []),
    ...(set.has('time') ? [{ kind: 'time-namespace', offsets: '' } as const] : []),
  ];
}

const nanosecondsMax = 999_999_999;

function planClocks(set: NamespaceSet, offsets: Field): TimeNamespace[] {
  const lines = offsets.entries().map(([clock, offset]) => {
    if (clock !== 'monotonic' && clock !== 'boottime')
      throw offset.invalid('the clock must be monotonic or boottime');
    const nanoseconds = offset.at('nanosecs').number(0);
    if (nanoseconds < 0 || nanoseconds > nanosecondsMax)
      throw offset.at('nanosecs').invalid(`must be from 0 to ${nanosecondsMax}`);
    return `${clock} ${offset.at('secs').number(0)} ${nanoseconds}\n`;
  });
  if (set.get('time') === '') return [{ kind: 'time-namespace', offsets: lines.join('') }];
  if (lines.length > 0)
    throw offsets.invalid('needs a new time namespace (a "time" entry without a path in linux.namespaces)');
  return [];
}

function planIdMaps(set: NamespaceSet, linux: Field): IdMaps[] {
  const [uids, gids] = [linux.at('uidMappings'), linux.at('gidMappings')];
  if (!set.has('user')) {
    for (const field of [uids, gids]) {
      if (field.list().length > 0) throw field.invalid('needs a user namespace');
    }
    return [];
  }
  if (set.get('user') !== '') return [{ kind: 'id-maps', uids: '', gids: '' }];
  return [{ kind: 'id-maps', uids: mapOf(uids), gids: mapOf(gids) }];
}

/** Formats ID mappings as the lines of the kernel's `uid_map`. */
export function mapOf(field: Field): string {
  const lines = field.list().map((entry) => {
    const size = entry.at('size').number();
    if (size < 1) throw entry.at('size').invalid('must be at least 1');
    return `${entry.at('containerID').number()} ${entry.at('hostID').number()} ${size}`;
  });
  if (lines.length === 0) throw field.invalid('at least one ID mapping is required');
  return `${lines.join('\n')}\n`;
}
