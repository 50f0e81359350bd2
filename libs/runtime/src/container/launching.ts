/** Sends a container's plan to the launcher, and finds out what happened to it if an agent or the launcher died. */
import { describeError, isEnxameError, type ContainerId, type EnxameError } from '#libs/model';
import { killAll, prepareGivenParent } from '../cgroup/cgroup-files.js';
import type { CgroupPlan } from '../cgroup/cgroup-plan.js';
import type { LaunchFailure } from '../launcher/outcome.js';
import type { ShimClient, ShimStatus } from '../launcher/shim-client.js';
import { planLaunch, type ContainerPaths } from '../plan/container-plan.js';
import type { SharedPlaces } from '../plan/mounts.js';
import type { ContainerConfig, ContainerExit, RunOptions } from '../contract.js';
import { prepareAppArmor } from '../sandbox/app-armor.js';
import { requireVolumesHere, volumesReachedBy } from '../volumes/bound-volumes.js';
import type { AttachQueue } from './attach-queue.js';
import { cgroupParentOf } from './container-cgroup.js';
import type { ContainerWorld } from './container-world.js';
import { withHooks, withRuntime } from './external-launch.js';
import { findUser, prepareMounts } from './launch-inputs.js';
import { prepareNames } from './names.js';
import { nodeDevices } from './node-devices.js';
import { withDevices } from '../devices/device-edits.js';
import { readNodeDevices } from '../devices/device-files.js';
import { type Hook } from '../launcher/launch-plan.js';
import { sleepOn } from '../options.js';

/** How long the launcher may still be working on a plan after the agent that sent it has died. */
const launchSettleMs = 2_000;
const launchSettleStepMs = 20;
const failedBeforeExec = 128;
const lostExitCode = 137;

export type Launched = { ok: true; pid: number; startedAtMs: number } | LaunchFailure;

/** Throws `unavailable` when the launcher died and nothing runs. */
export async function launchContainer(options: {
  world: ContainerWorld;
  config: ContainerConfig;
  paths: ContainerPaths;
  shim: ShimClient;
  attaches: AttachQueue;
  /** Resolves when the launch has been marked on disk. */
  recorded: Promise<void>;
  run: RunOptions;
  cgroup(config: ContainerConfig): CgroupPlan;
}): Promise<Launched> {
  const { world, paths, shim, attaches, recorded, run } = options;
  let { config } = options;
  recorded.catch(() => undefined);
  let plan;
  try {
    let hooks: Hook[] = [];
    if (config.cdiDevices) ({ config, hooks } = withDevices(config, readNodeDevices()));
    if (config.cgroupParent !== undefined)
      await prepareGivenParent(world.node().cgroups, config.cgroupParent);
    const user = findUser(config, paths, config.user, config.groups);
    const { network } = config.namespaces ?? {};
    plan = planLaunch({
      config,
      // Containers that share a network share its name files.
      paths:
        network === undefined
          ? paths
          : { ...paths, nameFiles: world.disk.pathsOf(network.container).nameFiles },
      user,
      cgroup: options.cgroup(config),
      node: world.node().facts,
      thermalPaths: world.node().thermalPaths,
      routeTable: world.routeTable,
      pidOf: (id) => runningPid(world, id),
      shared: await sharedPlaces(world, config),
      files: run.files ?? [],
      resolver: prepareNames(config, paths, world.resolverSocket),
      env: run.env ?? [],
    });
    plan = await withRuntime(world, config, paths, await withHooks(plan, paths, hooks));
    if (world.node().facts.appArmor) await prepareAppArmor(config);
    await requireVolumesHere(config, world.stateDir);
    await prepareMounts(config, world.stateDir);
    await world.volumeMounts.take(config.id, config.mounts);
  } catch (error) {
    // If the launch could not be marked on disk, throw that error instead. The same disk problem then caused this
    // failure.
    await recorded;
    if (!isEnxameError(error)) throw error;
    return planFailure(error);
  }
  await recorded;
  if (world.fences.appliesTo(config)) await world.fences.awaitRenewal(config);
  const hasVolumes = config.mounts.flatMap(volumesReachedBy).length > 0;
  const held = attaches.isWanted || run.until !== undefined || hasVolumes;
  try {
    const outcome = await world.launcher.launch({ ...plan, shim: { ...plan.shim, held } });
    if (!outcome.ok || !held) return outcome;
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    if (error.code === 'invalid-argument') return planFailure(error);
    if (error.code !== 'unavailable') throw error;
    const status = await settledStatus(world, shim, true);
    if (status.phase === 'running') return { ok: true, pid: status.pid, startedAtMs: status.startedAtMs };
    if (status.phase !== 'held') throw error;
  }
  await run.until;
  await attaches.open(shim);
  return startHeld(world, config, shim);
}

/** Starts the guard and then the program, so that it never runs unguarded, however long this process stalls. */
async function startHeld(
  world: ContainerWorld,
  config: ContainerConfig,
  shim: ShimClient,
): Promise<Launched> {
  // Check the volumes again, because a move may have begun during the launch.
  const refusal =
    (await requireVolumesHere(config, world.stateDir).catch((error: EnxameError) => error)) ??
    (await world.fences.admit(config));
  if (refusal === undefined) return shim.start();
  await killAll(world.node().cgroups, cgroupParentOf(world, config), config.id);
  await shim.wait();
  return planFailure(refusal);
}

function runningPid(world: ContainerWorld, id: ContainerId): number | undefined {
  const peer = world.peer(id);
  return peer?.phase === 'running' ? peer.pid : undefined;
}

/** The /dev/shm of a shared IPC namespace, and the node's devices for `--privileged`. */
async function sharedPlaces(world: ContainerWorld, config: ContainerConfig): Promise<SharedPlaces> {
  const { ipc } = config.namespaces ?? {};
  const devices = config.security.privileged ? { devices: await nodeDevices() } : {};
  if (ipc === 'host') return { ...devices, shm: {} };
  const pid = typeof ipc === 'object' ? runningPid(world, ipc.container) : undefined;
  return pid === undefined ? devices : { ...devices, shm: { mountNamespace: `/proc/${pid}/ns/mnt` } };
}

/** Returns the status of a container that no agent was watching. A held container is started. */
export async function adoptedStatus(
  world: ContainerWorld,
  config: ContainerConfig,
  shim: ShimClient,
  launching: boolean,
): Promise<Exclude<ShimStatus, { phase: 'held' }>> {
  const status = await settledStatus(world, shim, launching).catch((error: unknown) =>
    unreadableExit(error, world),
  );
  if (status.phase !== 'held') return status;
  const started = await startHeld(world, config, shim);
  return started.ok
    ? { ...status, phase: 'running', startedAtMs: started.startedAtMs }
    : { phase: 'exited', exit: exitOfFailure(world, started) };
}

/** Converts a failed launch to an exit. */
export function exitOfFailure(world: ContainerWorld, failure: LaunchFailure): ContainerExit {
  return {
    exitCode: failure.exitCode,
    oomKilled: false,
    finishedAtMs: world.clock.nowMs(),
    error: failure.message,
  };
}

export function planFailure(error: EnxameError): LaunchFailure {
  const isOfNode = error.httpStatus >= 500;
  return {
    ok: false,
    step: 'plan',
    errno: 0,
    message: describeError(error),
    exitCode: failedBeforeExec,
    ...(isOfNode ? { code: error.code } : {}),
  };
}

/**
 * Returns the shim's status. After an interrupted launch, first waits briefly for the shim to appear, because the
 * launcher may still be executing the dead agent's plan.
 */
async function settledStatus(
  world: ContainerWorld,
  shim: ShimClient,
  launching: boolean,
): Promise<ShimStatus> {
  const { clock } = world;
  const until = clock.nowMs() + launchSettleMs;
  for (;;) {
    const status = await shim.status();
    if (status.phase !== 'gone' || !launching || clock.nowMs() >= until) return status;
    await sleepOn(clock, launchSettleStepMs);
  }
}

/** Returns the exit for an unreadable exit record. The container has certainly exited, but the reason is unknown. */
export function unreadableExit(
  error: unknown,
  world: ContainerWorld,
): { phase: 'exited'; exit: ContainerExit } {
  if (!isEnxameError(error) || error.code !== 'data-damaged') throw error;
  const exit = {
    exitCode: lostExitCode,
    oomKilled: false,
    finishedAtMs: world.clock.nowMs(),
    error: describeError(error),
  };
  return { phase: 'exited', exit };
}
