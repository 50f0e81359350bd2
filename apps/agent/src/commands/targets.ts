/** Opens the target of a channel on this node: a process in a task, the task of a run, or a task's port. */
import { untilAborted } from '#libs/concurrency';
import type { ChannelExit } from '#libs/docker-api';
import { EnxameError, type ChannelRequest, type TaskStatus, type TerminalSize } from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { once } from 'node:events';
import { connect } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../node/cluster-access.js';
import { hasAddress } from '../node/own-interfaces.js';
import { taskAddressOf } from '../node/reported-number.js';
import type { RunningCommands } from './running-commands.js';

export interface TargetDependencies {
  runtime: ContainerRuntime;
  cluster: ClusterAccess;
  commands: RunningCommands;
  /**
   * The source address for connections to tasks. It reaches containers even if the node's LAN has the same addresses.
   */
  linkLocalGateway: string;
}

export interface Target {
  stdin: Writable;
  stdout: Readable;
  stderr?: Readable;
  resize?(size: TerminalSize): Promise<void>;
  exited: Promise<ChannelExit>;
}

const connectTimeoutMs = 10_000;
/** Connections to a task younger than this are retried, because it may not be listening yet. */
const youngTaskMs = 10_000;

/** The target ends when `clientGone` aborts. */
export function openTarget(
  deps: TargetDependencies,
  container: ContainerState,
  request: ChannelRequest,
  clientGone: AbortSignal,
): Promise<Target> {
  switch (request.kind) {
    case 'exec':
      return execute(deps, container, request, clientGone);
    case 'run':
      return startRun(deps, container, clientGone);
    case 'forward':
      return connectToPort(deps, container, request.port, clientGone);
  }
}

async function execute(
  { runtime, commands }: TargetDependencies,
  { config }: ContainerState,
  { command: argv, env = [], user = '', terminal: size }: Extract<ChannelRequest, { kind: 'exec' }>,
  clientGone: AbortSignal,
): Promise<Target> {
  const tty = size !== undefined;
  const session = await runtime.exec(config.id, {
    argv,
    env,
    user,
    workdir: '',
    tty,
    size,
    attachStdin: true,
    privileged: false,
  });
  const hasExited = Promise.race([session.exited, untilAborted(clientGone)]).then(Boolean, () => true);
  commands.supervise(session.pid, hasExited).catch(() => undefined);
  const { stdin, stdout, stderr } = session;
  const exited = session.exited.then(({ exitCode: code }) => ({ code }));
  return { stdin, stdout, stderr, exited, resize: (next) => session.resize(next) };
}

async function startRun(
  { runtime, cluster }: TargetDependencies,
  { config: { id } }: ContainerState,
  clientGone: AbortSignal,
): Promise<Target> {
  if (cluster.runs === undefined)
    throw new EnxameError('unavailable', "the task's node has left the cluster");
  // Attaching comes first, so that no output is lost.
  const attaching = runtime.attach(id, { stdin: true, signal: clientGone });
  const exited = cluster.runs.startRun(id, clientGone).then(exitOf);
  const first = await Promise.race([attaching, exited]);
  if ('code' in first) throw new EnxameError('failed-precondition', first.error ?? 'the task did not start');
  // Detach only after both the command and the client have ended. Detaching ends the command's stdin, and the command
  // would treat partial input as complete.
  void Promise.allSettled([exited, untilAborted(clientGone)]).then(() => first.close());
  return {
    stdin: first.stdin,
    stdout: bufferedAfter(exited, first.stdout),
    stderr: bufferedAfter(exited, first.stderr),
    exited,
    resize: (size) => runtime.resize(id, size),
  };
}

/**
 * Buffers all remaining output once the container has exited. The shim exits soon afterwards, so output that a slow
 * client has not read would be lost.
 */
export function bufferedAfter(exited: Promise<unknown>, source: Readable): Readable {
  const copy = new PassThrough().on('drain', () => source.resume());
  let hasExited = false;
  source.on('data', (chunk: Buffer) => copy.write(chunk) || hasExited || source.pause());
  source.on('end', () => copy.end()).on('error', (error) => copy.destroy(error));
  void exited.then(() => {
    hasExited = true;
    source.resume();
  });
  return copy;
}

/** A command that the cluster stopped has failed, even if it exits with 0 on SIGTERM. */
function exitOf({ state, container, error }: TaskStatus): ChannelExit {
  if (state === 'complete') return { code: 0 };
  const code = container?.exitCode || 1;
  if (state === 'failed') return error === `task: non-zero exit (${code})` ? { code } : { code, error };
  return {
    code,
    error:
      'the cluster stopped the command. This happens when its node is drained, its volume is moved or restored, or its stack is removed or pruned',
  };
}

async function connectToPort(
  { linkLocalGateway: localAddress }: TargetDependencies,
  { config, startedAtMs = 0 }: ContainerState,
  port: number,
  clientGone: AbortSignal,
): Promise<Target> {
  const host = taskAddressOf(config.network, hasAddress);
  for (;;) {
    const socket = connect({ host, port, localAddress, allowHalfOpen: true, noDelay: true, keepAlive: true });
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) });
    } catch (error) {
      socket.destroy();
      const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
      if (!isRefused || Math.abs(Date.now() - startedAtMs) > youngTaskMs) {
        const reason = isRefused ? 'nothing listens there, or only on 127.0.0.1' : 'it does not answer';
        throw new EnxameError('unavailable', `cannot connect to port ${port} of ${config.name}: ${reason}`);
      }
      await sleep(100, undefined, { signal: clientGone });
      continue;
    }
    // If the client left before it finished sending, reset the connection, so that the server knows its data is
    // incomplete.
    void untilAborted(clientGone).then(() =>
      socket.destroyed || socket.writableEnded ? socket.destroy() : socket.resetAndDestroy(),
    );
    return { stdin: socket, stdout: socket, exited: finished(socket).then(() => ({ code: 0 })) };
  }
}
