/** Plans the mounts of a container's root for file access without running the container. Pure. */
import type { LaunchOperation, Namespaces } from '../launcher/launch-plan.js';
import type { ContainerConfig } from '../contract.js';
import { containerMark } from './container-plan.js';
import { linkedSocket } from './recreated-sockets.js';
import {
  mountOperationOf,
  nameMounts,
  overlayOptions,
  rootPropagationOf,
  type NameFilePaths,
} from './mounts.js';
import type { OverlayFolders } from './image-folders.js';

/** Where the held process mounts the root of a running container. */
export const runningRoot = '/running';

const namespaces: Namespaces = {
  kind: 'namespaces',
  pid: true,
  network: false,
  ipc: false,
  mount: true,
  uts: false,
  cgroup: false,
};
const stdio: LaunchOperation = {
  kind: 'stdio',
  tty: false,
  stdin: false,
  stdinOnce: false,
  rows: 0,
  columns: 0,
};

/** The program never runs, because the process is held before the exec. */
function heldAt(path: string, create: boolean): LaunchOperation[] {
  return [
    { kind: 'workdir', path, create },
    { kind: 'environment', variables: [] },
    { kind: 'exec', argv: ['/never'] },
  ];
}

/**
 * Binds the root mount of a running container, without its submounts. A second overlay of the same directories would
 * show the same files, but the kernel calls that undefined behaviour and logs a warning each time.
 */
export function planRunningRoot(input: {
  pid: number;
  empty: string;
  mountPoint: string;
}): LaunchOperation[] {
  return [
    namespaces,
    stdio,
    { kind: 'root-propagation', propagation: 'private' },
    { kind: 'bind-root', source: input.empty, mountPoint: input.mountPoint },
    {
      kind: 'bind',
      source: '/',
      mountNamespace: `/proc/${input.pid}/ns/mnt`,
      target: runningRoot,
      recursive: false,
      flags: ['read-only'],
      propagation: 'private',
    },
    { kind: 'pivot-root', readOnly: false },
    ...heldAt('/', false),
  ];
}

/** Plans an overlay root from these directories, in new PID, network, IPC, mount and UTS namespaces. */
export function planProbe(folders: OverlayFolders & { lowerDirs: readonly string[] }): LaunchOperation[] {
  return [
    { ...namespaces, network: true, ipc: true, uts: true },
    stdio,
    { kind: 'root-propagation', propagation: 'private' },
    { kind: 'overlay-root', ...folders, options: overlayOptions },
    { kind: 'pivot-root', readOnly: false },
    ...heldAt('/', false),
  ];
}

export function planHeldRoot(input: {
  config: ContainerConfig;
  view: 'whole' | 'own' | 'image';
  mountPoint: string;
  own: { upperDir: string; workDir: string };
  scratch: { upperDir: string; workDir: string };
  nameFiles: NameFilePaths;
  /** The container has not been started yet. */
  isNew: boolean;
}): LaunchOperation[] {
  const { config, view, mountPoint, own, scratch, nameFiles, isNew } = input;
  // For the `own` view, the container's upper directory becomes the topmost lower layer, so it is only read.
  const layers = view === 'own' ? [own.upperDir, ...config.rootLayers] : config.rootLayers;
  const mounts =
    view === 'whole'
      ? config.mounts.filter((mount) => mount.type !== 'tmpfs' && !linkedSocket(mount, config))
      : [];
  return [
    namespaces,
    stdio,
    { kind: 'root-propagation', propagation: rootPropagationOf(mounts) },
    {
      kind: 'overlay-root',
      lowerDirs: layers,
      ...(view === 'whole' ? own : scratch),
      mountPoint,
      options: overlayOptions,
    },
    ...(view === 'whole' ? [containerMark, ...nameMounts(config, nameFiles)] : []),
    ...mounts.map((mount) => mountOperationOf(mount, own)),
    { kind: 'pivot-root', readOnly: false },
    // Create the working directory only before the first start, when clients copy files into it. Later the container
    // may have changed or removed it.
    ...(view === 'whole' && isNew ? heldAt(config.workdir || '/', true) : heldAt('/', false)),
  ];
}
