/** `docker stop`, `restart` and `kill`. */
import { isEnxameError } from '#libs/model';
import { killAll } from '../cgroup/cgroup-files.js';
import type { ContainerExit, StopOptions } from '../contract.js';
import { cgroupParentOf } from './container-cgroup.js';
import type { Container } from './container.js';
import type { ContainerWorld } from './container-world.js';
import { errorCode, isMissing } from '../files/errno.js';
import { signalNumber } from '../plan/signals.js';
import { doesNotEnd, notRunning } from './refusals.js';
import { readFile } from 'node:fs/promises';

/** How long to wait after SIGKILL before killing the whole cgroup, and then again before giving up. */
const killMsMax = 10_000;
const sigkill = 9;

export async function stopContainer(container: Container, request: StopOptions): Promise<ContainerExit> {
  const { restarts, world } = container;
  // Wait for a start in progress, so that there is something to stop.
  const wasWaiting = await container.change(async () => {
    if (request.nodeGoesDown !== true) await restarts.stoppedByUser();
    const waited = restarts.isWaiting;
    restarts.cancel();
    return waited;
  });
  const { phase, exit } = container.record;
  if (phase === 'exited' && exit !== undefined) {
    if (wasWaiting) container.emit({ type: 'stop' });
    return exit;
  }
  if (phase === 'created') return { exitCode: 0, oomKilled: false, finishedAtMs: world.clock.nowMs() };
  container.wasStopped = true;
  const ended = await endProcess(container, request);
  container.emit({ type: 'stop' });
  return ended;
}

export async function restartContainer(container: Container, options: StopOptions): Promise<void> {
  if (container.isRunning || container.restarts.isWaiting) await stopContainer(container, options);
  await container.run();
  container.emit({ type: 'restart' });
}

export async function killContainer(container: Container, signal: string): Promise<void> {
  const number = signalNumber(signal);
  if (!container.isRunning) {
    if (!container.restarts.isWaiting) throw notRunning(container.id);
    return void (await stopContainer(container, {}));
  }
  const ends = number === sigkill || number === signalNumber(container.config.stopSignal);
  if (ends) await container.change(() => container.restarts.stoppedByUser());
  container.wasStopped ||= ends || ['SIGTERM', 'SIGINT', 'SIGQUIT'].map(signalNumber).includes(number);
  const ended = container.wait();
  const { pid, world } = container;
  const mayComeTooEarly = number !== sigkill && isYoung(container) && !(await catches(pid, signal));
  await sendSignal(container, signal);
  if (ends) await container.thaw();
  if (mayComeTooEarly) {
    signalOnceHandled(container, { pid, signal }, within(world, ended, youthMs)).catch((error: unknown) =>
      world.log(error, `cannot resend signal ${signal} to container ${container.id}`),
    );
  }
  // Wait for the exit. Otherwise the next request could still see the killed container as running.
  if (number === sigkill) await within(container.world, ended, killMsMax);
}

/** For this long after its start, a container's program may still be installing its signal handlers. */
const youthMs = 1_000;

function isYoung({ record, world }: Container): boolean {
  return world.clock.nowMs() - (record.startedAtMs ?? 0) < youthMs;
}

/** Sends a signal. Does nothing if the container has just exited. */
async function sendSignal(container: Container, signal: string, isRepeated = false): Promise<void> {
  try {
    await container.shim.signal(signalNumber(signal));
    if (!isRepeated) container.emit({ type: 'kill', signal });
  } catch (error) {
    if (!isEnxameError(error) || error.code !== 'not-found') throw error;
  }
}

/**
 * Stops the first process: sends the stop signal, then SIGKILL after the grace period, and finally kills the whole
 * cgroup. The signals wait for a snapshot's pause. Snapshots do not wait for the grace period, in which the program
 * may still write for minutes.
 */
async function endProcess(container: Container, request: StopOptions): Promise<ContainerExit> {
  const { world, config, pid } = container;
  const ended = container.wait();
  const signal = request.signal || config.stopSignal;
  const isSameRun = (): boolean => container.isRunning && container.pid === pid;
  const mustRepeat = await world.gate.pass(config, async () => {
    if (!isSameRun()) return false;
    const wasHeard = await catches(pid, signal);
    await sendSignal(container, signal);
    // Thaw the container, because a frozen process does not handle signals.
    await container.thaw();
    return !wasHeard;
  });
  const inGrace = withinGrace(container, ended, request.graceMs ?? config.stopGraceMs);
  if (mustRepeat) await signalOnceHandled(container, { pid, signal }, inGrace);
  return (await inGrace) ?? world.gate.pass(config, () => (isSameRun() ? kill(container, ended) : ended));
}

/** Undefined if the program outlasts `graceMs`, which is endless if negative. Pauses for snapshots do not count. */
async function withinGrace(
  { world, config, pausing }: Container,
  ended: Promise<ContainerExit>,
  graceMs: number,
): Promise<ContainerExit | undefined> {
  if (graceMs < 0) return ended;
  for (let leftMs = graceMs; ; ) {
    const frozenMs = await world.gate.pass(config, async () => pausing.snapshotsMs);
    const exit = await within(world, ended, leftMs);
    leftMs = pausing.snapshotsMs - frozenMs;
    if (exit !== undefined || leftMs <= 0) return exit;
  }
}

async function kill(container: Container, ended: Promise<ContainerExit>): Promise<ContainerExit> {
  const { world, config } = container;
  await sendSignal(container, 'SIGKILL');
  const second = await within(world, ended, killMsMax);
  if (second !== undefined) return second;
  await killAll(world.node().cgroups, cgroupParentOf(world, config), config.id);
  const third = await within(world, ended, killMsMax);
  if (third !== undefined) return third;
  throw doesNotEnd(config.id, (2 * killMsMax) / 1000);
}

/** Undefined when it takes longer than `ms`. */
function within<T>(
  { clock }: ContainerWorld,
  promise: Promise<T>,
  ms: number | undefined,
): Promise<T | undefined> {
  if (ms === undefined) return promise;
  return new Promise((resolve, reject) => {
    const cancel = clock.setTimeout(() => resolve(undefined), ms);
    promise.then(resolve, reject).finally(cancel);
  });
}

const firstLookMs = 10;
const looksMsMax = 500;

/**
 * Sends the stop signal again once the program has a handler for it. The kernel drops signals that a container's first
 * process does not handle, so a program that is stopped right after its start would otherwise miss the signal, and be
 * killed after the grace period.
 */
async function signalOnceHandled(
  container: Container,
  { pid, signal }: { pid: number; signal: string },
  over: Promise<unknown>,
): Promise<void> {
  const end = over.then(() => 'over');
  for (let waitMs = firstLookMs; (await within(container.world, end, waitMs)) === undefined; ) {
    if (await catches(pid, signal)) return sendSignal(container, signal, true);
    waitMs = Math.min(2 * waitMs, looksMsMax);
  }
}

async function catches(pid: number, signal: string): Promise<boolean> {
  try {
    const status = await readFile(`/proc/${pid}/status`, 'latin1');
    const caught = BigInt(`0x${/^SigCgt:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0'}`);
    return ((caught >> BigInt(signalNumber(signal) - 1)) & 1n) === 1n;
  } catch (error) {
    // The process has ended.
    if (isMissing(error) || errorCode(error) === 'ESRCH') return false;
    throw error;
  }
}
