/** The data that a task mounts and that outlives it: named volumes, host directories and remote file systems. */
import {
  hostConfigLabel,
  memoized,
  taskNameOf,
  type ClusterView,
  type Mount,
  type Revision,
  type Task,
  type TaskSpec,
} from '#libs/model';
import { expandTemplate, type TemplateContext } from '#libs/template';

export interface DataMount {
  /** `volume:NAME`, `bind:/PATH/` or `device:DEVICE/`. */
  key: string;
  isWritable: boolean;
  /** Name of a volume whose files are on the node's own disk. Absent for other mounts, and for names that depend on the node or the task. */
  localVolume?: string;
}

interface RevisionData {
  mounts: readonly Mount[];
  /** Absent if a source is a template, so that it differs from task to task. */
  fixed?: readonly DataMount[];
  /** Expanded templates. Absent if they also depend on the task's id. */
  bySlot?: Map<number, readonly DataMount[]>;
}

type TaskIdentity = Pick<Task, 'id' | 'revisionId' | 'slot' | 'nodeId'>;

/** A placeholder for the node in an expanded template. No volume name can contain it. */
const anyNode = '<node>';
const namesTask = /\.Task\.(ID|Name)/;
const none: readonly DataMount[] = [];

function mountsOf({ ContainerSpec: spec }: Readonly<TaskSpec>): Mount[] {
  return [...(spec?.Mounts ?? []), ...mountsOfLabel(spec?.Labels?.[hostConfigLabel])];
}

export function hasWritableData(template: Readonly<TaskSpec>): boolean {
  return mountsOf(template).some((mount) => describe(mount, String).some(({ isWritable }) => isWritable));
}

/** True if two tasks of the template can write to the same files. A placeholder gives each task its own. */
export function hasSharedData(template: Readonly<TaskSpec>): boolean {
  return mountsOf(template)
    .flatMap((mount) => describe(mount, String))
    .some(({ key, isWritable }) => isWritable && !key.includes('{{'));
}

/** Maps each local volume whose name has no placeholders to whether the task template mounts it writable. */
export const fixedVolumesOf = memoized((template: Readonly<TaskSpec>): ReadonlyMap<string, boolean> => {
  const volumes = new Map<string, boolean>();
  for (const { localVolume: name, isWritable } of mountsOf(template).flatMap((mount) =>
    describe(mount, String),
  ))
    if (name !== undefined && !name.includes('{{'))
      volumes.set(name, isWritable || volumes.get(name) === true);
  return volumes;
});

export function hasTemplatedMounts(template: Readonly<TaskSpec>): boolean {
  return mountsOf(template).some(({ Source }) => Source?.includes('{{'));
}

const dataOfRevision = memoized((revision: Readonly<Revision>): RevisionData => {
  const mounts = mountsOf(revision.taskTemplate);
  const sources = mounts.map((mount) => `${mount.Source} ${deviceOf(mount)}`).join();
  if (!sources.includes('{{')) return { mounts, fixed: mounts.flatMap((mount) => describe(mount, String)) };
  return namesTask.test(sources) ? { mounts } : { mounts, bySlot: new Map() };
});

export function dataMountsOf(view: ClusterView, task: TaskIdentity): readonly DataMount[] {
  const revision = view.revisions.get(task.revisionId);
  if (revision === undefined) return none;
  const { mounts, fixed, bySlot } = dataOfRevision(revision);
  const known = fixed ?? bySlot?.get(task.slot);
  if (known !== undefined) return known;
  const context = contextOf(revision, task);
  const expanded = mounts.flatMap((mount) => describe(mount, (text) => expandOrKeep(text, context)));
  bySlot?.set(task.slot, expanded);
  return expanded;
}

/** False if no task of the revision can have data. Costs one look-up. */
export function mayHaveData(revision: Readonly<Revision>): boolean {
  return dataOfRevision(revision).fixed?.length !== 0;
}

/** True if a template gives the mount another name on each node. */
export function dependsOnNode({ key }: DataMount): boolean {
  return key.includes(anyNode);
}

export function isWriter(view: ClusterView, task: TaskIdentity): boolean {
  return dataMountsOf(view, task).some(({ isWritable }) => isWritable);
}

/** True if both can write to the same files. A volume name counts on every node: it may be backed by shared storage. */
export function writeSameData(ones: readonly DataMount[], others: readonly DataMount[]): boolean {
  return ones.some(
    (one) => one.isWritable && others.some((other) => other.isWritable && overlap(one.key, other.key)),
  );
}

function overlap(a: string, b: string): boolean {
  return a === b || (a.endsWith('/') && b.startsWith(a)) || (b.endsWith('/') && a.startsWith(b));
}

function describe(mount: Mount, expand: (text: string) => string): DataMount[] {
  const isWritable = mount.ReadOnly !== true;
  const source = expand(mount.Source ?? '');
  // A socket, such as Docker's, holds no data.
  if (mount.Type === 'bind')
    return source.endsWith('.sock') ? [] : [{ key: `bind:${directory(source)}`, isWritable }];
  if (mount.Type === 'tmpfs' || mount.Type === 'image') return [];
  const { Name: driver, Options: options } = mount.VolumeOptions?.DriverConfig ?? {};
  if (options?.['type'] === 'tmpfs') return [];
  const device = expand(deviceOf(mount));
  const isBind = /(^|,)r?bind(,|$)/.test(options?.['o'] ?? '');
  const found: DataMount[] = [];
  if (device !== '') found.push({ key: `${isBind ? 'bind' : 'device'}:${directory(device)}`, isWritable });
  if (source === '') return found;
  const isLocal =
    (driver || 'local') === 'local' &&
    device === '' &&
    !source.includes(anyNode) &&
    !namesTask.test(mount.Source ?? '');
  return [...found, { key: `volume:${source}`, isWritable, ...(isLocal ? { localVolume: source } : {}) }];
}

function deviceOf(mount: Mount): string {
  return mount.VolumeOptions?.DriverConfig?.Options?.['device'] ?? '';
}

function directory(path: string): string {
  return `${path}/`.replace(/\/(\.?\/)+/g, '/');
}

/**
 * Uses a placeholder for the node. A task may not have a node yet, and treating all nodes alike errs on the side of
 * waiting.
 */
function contextOf(revision: Readonly<Revision>, task: TaskIdentity): TemplateContext {
  const { serviceId: id, serviceName: name, serviceLabels: labels } = revision;
  return {
    service: { id, name, labels },
    node: { id: anyNode, hostname: anyNode, os: anyNode, architecture: anyNode },
    task: {
      id: task.id,
      name: taskNameOf(name, task),
      slot: task.slot === 0 ? anyNode : String(task.slot),
    },
  };
}

/** Keeps the text if it cannot be expanded. The task's node will reject the task and report why. */
function expandOrKeep(text: string, context: TemplateContext): string {
  try {
    return text.includes('{{') ? expandTemplate(text, context) : text;
  } catch {
    return text;
  }
}

/** `Binds` and `Mounts` of the label that carries a `HostConfig`. The task's node rejects a label that is invalid. */
function mountsOfLabel(label: string | undefined): Mount[] {
  if (label === undefined) return [];
  try {
    const { Binds, Mounts } = JSON.parse(label) as { Binds?: string[]; Mounts?: Mount[] };
    const binds = (Binds ?? []).flatMap((bind): Mount[] => {
      const [Source = '', Target, mode = ''] = bind.split(':');
      const Type = Source.startsWith('/') ? 'bind' : 'volume';
      return Target === undefined ? [] : [{ Type, Source, Target, ReadOnly: mode.split(',').includes('ro') }];
    });
    const mounts = [...binds, ...(Mounts ?? [])];
    // Throws for fields of the wrong type now, instead of in a later plan.
    for (const mount of mounts) describe(mount, (text) => text.trim());
    return mounts;
  } catch {
    return [];
  }
}
