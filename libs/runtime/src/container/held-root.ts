/**
 * Access to a container's files without running it. A separate process mounts the root file system as for a start and
 * is held before its exec, and the files are read through `/proc/PID/root`. All mounts disappear with that process,
 * whichever process is killed.
 */
import { EnxameError } from '#libs/model';
import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { LaunchOperation } from '../launcher/launch-plan.js';
import type { LaunchOutcome } from '../launcher/outcome.js';
import { createShimClient, type ShimClient } from '../launcher/shim-client.js';
import { planHeldRoot, planRunningRoot, runningRoot } from '../plan/held-root-plan.js';
import type { ContainerConfig } from '../contract.js';
import type { UserNamespace } from '../sandbox/user-namespace.js';
import { requireVolumesHere } from '../volumes/bound-volumes.js';
import type { ContainerWorld } from './container-world.js';
import { prepareMounts } from './launch-inputs.js';
import { prepareNames } from './names.js';

/** `users` is as in `ContainerRuntime.withRoot`. The files of a stopped container have the container's own IDs. */
export type UseRoot<T> = (root: string, users?: UserNamespace) => Promise<T>;

/** `whole` includes the container's volumes and binds, `own` does not, and `image` has only the image's files. */
export type RootView = 'whole' | 'own' | 'image';

const sigkill = 9;
let lastNumber = 0;

export interface HeldRootOptions {
  view: RootView;
  /** The PID of a running container. The `own` view then uses its live root mount. */
  pid?: number;
}

/** Calls `use` with the root directory. A failed mount throws `failed-precondition` with the kernel's message. */
export async function withHeldRoot<T>(
  world: ContainerWorld,
  config: ContainerConfig,
  { view, pid }: HeldRootOptions,
  use: UseRoot<T>,
): Promise<T> {
  const paths = world.disk.pathsOf(config.id);
  const name = `root-${++lastNumber}`;
  const folder = join(world.disk.folderOf(config.id), name);
  const shim = { socketPath: `${paths.shimSocket}.${lastNumber}`, exitPath: join(folder, 'exit.json') };
  const scratch = { upperDir: join(folder, 'upper'), workDir: join(folder, 'work') };
  const mountPoint = join(folder, 'root');
  for (const made of [folder, scratch.upperDir, scratch.workDir, mountPoint]) await mkdir(made);
  const client = createShimClient(shim);
  const user = `${config.id}/${name}`;
  const launch = (operations: LaunchOperation[]): Promise<LaunchOutcome> =>
    world.launcher.launch({
      id: `${config.id.slice(0, 12)}-files`,
      shim: { ...shim, held: true },
      operations,
    });
  try {
    if (pid !== undefined) {
      const running = await launch(planRunningRoot({ pid, empty: scratch.upperDir, mountPoint }));
      // If this failed, the container has exited meanwhile. Mount its directories as for any stopped container.
      if (running.ok) return await use(`/proc/${running.pid}/root${runningRoot}`, config.userNamespace);
    }
    const isNew = !existsSync(paths.nameFiles.hosts);
    if (view === 'whole') {
      if (isNew) prepareNames(config, paths, undefined);
      // Files can be copied into a container before its first start, so prepare the mounts that it will have then.
      await requireVolumesHere({ mounts: config.mounts }, world.stateDir);
      await prepareMounts(config, world.stateDir);
      await world.volumeMounts.take(user, config.mounts);
    }
    const launched = await launch(
      planHeldRoot({
        config,
        view,
        mountPoint,
        own: { upperDir: paths.upperDir, workDir: paths.workDir },
        scratch,
        nameFiles: paths.nameFiles,
        isNew,
      }),
    );
    if (!launched.ok) throw new EnxameError('failed-precondition', launched.message);
    return await use(`/proc/${launched.pid}/root`);
  } finally {
    await endHeld(client);
    await world.volumeMounts.leave(user);
    await rm(folder, { recursive: true, force: true });
    await rm(shim.socketPath, { force: true });
  }
}

async function endHeld(client: ShimClient): Promise<void> {
  const status = await client.status();
  if (status.phase !== 'held' && status.phase !== 'running') return;
  await client.signal(sigkill);
  await client.wait();
}

/** Kills and removes the held roots that a killed agent left behind. */
export async function endLeftRoots(world: ContainerWorld, config: ContainerConfig): Promise<void> {
  const folder = world.disk.folderOf(config.id);
  for (const name of await world.disk.namesIn(config.id)) {
    const number = /^root-(\d+)$/.exec(name)?.[1];
    if (number === undefined) continue;
    const socketPath = `${world.disk.pathsOf(config.id).shimSocket}.${number}`;
    await endHeld(createShimClient({ socketPath, exitPath: join(folder, name, 'exit.json') }));
    await rm(join(folder, name), { recursive: true, force: true });
    await rm(socketPath, { force: true });
  }
}
