import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { EnxameError } from '#libs/model';
import type { ContainerAttachment, ContainerExit, ExecSession } from '../contract.js';
import { readExit, readFailed, readStarted } from './answers.js';
import { FrameConnection } from './connection.js';
import { lostExit, readExitFile } from './exit-file.js';
import type { ExecPlan, Resolver } from './launch-plan.js';
import type { LaunchFailure, LaunchOutcome } from './outcome.js';
import { encodeExecPlan, encodeOperations } from './plan-codec.js';
import { ShimStreams } from './shim-streams.js';
import { frameTypes, PayloadReader, u32, type Frame } from './wire.js';

export interface ShimClientOptions {
  /** As in the plan's `shim`. */
  socketPath: string;
  exitPath: string;
}

/**
 * `exited` has the content of the exit file. `gone` means that no shim is running and there is no exit file, as after
 * the shim was killed.
 */
export type ShimStatus =
  | { phase: 'held' | 'running'; pid: number; startedAtMs: number; shimPid: number }
  | { phase: 'exited'; exit: ContainerExit }
  | { phase: 'gone' };

export interface TerminalSize {
  rows: number;
  columns: number;
}

/**
 * The caller must read, resume or destroy both `stdout` and `stderr`. If one fills up, the process blocks, as on a full
 * pipe. The exit code is 137 if the container died first.
 */
export interface ShimExecSession extends Omit<ExecSession, 'id' | 'kill'> {
  /** Linux signal number. */
  kill(signal: number): Promise<void>;
  /** Disconnects. See `ExecPlan.killOnDisconnect`. */
  close(): void;
}

export type ExecOutcome = { ok: true; session: ShimExecSession } | LaunchFailure;

/** The process number that stands for the container's first process in signal and resize requests. */
const containerItself = 0;

export function createShimClient(options: ShimClientOptions): ShimClient {
  return new ShimClient(options);
}

/** Talks to one container's shim. Each call uses its own connection; there is nothing to reconnect. */
export class ShimClient {
  readonly #options: ShimClientOptions;

  constructor(options: ShimClientOptions) {
    this.#options = options;
  }

  async status(): Promise<ShimStatus> {
    const frame = await this.#ask(frameTypes.status);
    if (frame === undefined) return this.#statusFromFile();
    const payload = new PayloadReader(frame.payload);
    const phase = payload.u32();
    if (phase > 1) return this.#statusFromFile();
    const pid = payload.u32();
    const startedAtMs = Number(payload.u64());
    return { phase: phase === 0 ? 'held' : 'running', pid, startedAtMs, shimPid: payload.u32() };
  }

  /** Lets a held container run its program. */
  async start(): Promise<LaunchOutcome> {
    const frame = await this.#ask(frameTypes.start);
    if (frame === undefined)
      throw new EnxameError('not-found', 'the container exited before its command could start');
    const payload = new PayloadReader(frame.payload);
    return frame.type === frameTypes.started ? readStarted(payload) : readFailed(payload);
  }

  /** Sends a Linux signal number to the container's PID 1. Throws `not-found` if it has exited. */
  async signal(signal: number): Promise<void> {
    await this.#command(frameTypes.signal, u32(containerItself), u32(signal));
  }

  async resize(size: TerminalSize): Promise<void> {
    await this.#command(frameTypes.resize, u32(containerItself), u32(size.rows), u32(size.columns));
  }

  /** Gives a resolver to a container that was started without one; an existing one stays. */
  async openResolver(resolver: Resolver): Promise<void> {
    await this.#command(frameTypes.resolver, encodeOperations([resolver]));
  }

  /**
   * Resolves when the container exits, or at once if it already has. If the shim was killed, the container died with it
   * and left no record. The exit then has code 137 and an `error`.
   */
  async wait(): Promise<ContainerExit> {
    const frame = await this.#ask(frameTypes.wait);
    if (frame?.type === frameTypes.exit) return readExit(new PayloadReader(frame.payload));
    const { socketPath } = this.#options;
    // A killed shim leaves its socket file behind. The file is under /run, so a reboot removes it.
    return (await this.#readExit()) ?? lostExit(existsSync(socketPath) ? 'shim killed' : 'machine restarted');
  }

  async attach(options: { stdin: boolean }): Promise<ContainerAttachment> {
    const streams = new ShimStreams();
    await streams.open(this.#options.socketPath);
    const answer = await streams.request(frameTypes.attach, u32(options.stdin ? 1 : 0));
    if (answer?.type === frameTypes.failed) throw refusal('attach', answer);
    if (!options.stdin) streams.stdin.destroy();
    return {
      stdin: streams.stdin,
      stdout: streams.stdout,
      stderr: streams.stderr,
      ended: streams.ended.then(() => undefined),
      close: () => streams.close(),
    };
  }

  async exec(plan: ExecPlan): Promise<ExecOutcome> {
    const encoded = encodeExecPlan(plan);
    const streams = new ShimStreams();
    await streams.open(this.#options.socketPath);
    const answer = await streams.request(frameTypes.exec, encoded);
    if (answer === undefined) throw new EnxameError('not-found', 'cannot exec: the container has exited');
    if (answer.type !== frameTypes.started) {
      streams.close();
      return explainVersion(readFailed(new PayloadReader(answer.payload)));
    }
    const { pid } = readStarted(new PayloadReader(answer.payload));
    const session: ShimExecSession = {
      pid,
      stdin: streams.stdin,
      stdout: streams.stdout,
      stderr: streams.stderr,
      resize: (size) => this.#command(frameTypes.resize, u32(pid), u32(size.rows), u32(size.columns)),
      kill: (signal) => this.#command(frameTypes.signal, u32(pid), u32(signal)),
      exited: streams.ended.then((exit) => ({ exitCode: (exit ?? lostExit()).exitCode })),
      close: () => streams.close(),
    };
    return { ok: true, session };
  }

  /** A shim whose disk is full or has failed writes the record beside its socket. */
  async #readExit(): Promise<ContainerExit | undefined> {
    const { exitPath, socketPath } = this.#options;
    return (await readExitFile(`${socketPath}.exit`)) ?? readExitFile(exitPath);
  }

  async #statusFromFile(): Promise<ShimStatus> {
    const exit = await this.#readExit();
    return exit === undefined ? { phase: 'gone' } : { phase: 'exited', exit };
  }

  /** Sends a request on a new connection. Returns undefined if there is no shim, or if it exited before it replied. */
  async #ask(type: number, ...payload: Buffer[]): Promise<Frame | undefined> {
    let answer: (frame: Frame | undefined) => void = () => undefined;
    const answered = new Promise<Frame | undefined>((resolve) => {
      answer = resolve;
    });
    const connection = await FrameConnection.open(this.#options.socketPath, {
      frame: (frame) => answer(frame),
      closed: () => answer(undefined),
    });
    if (connection === undefined) return undefined;
    connection.send(type, ...payload);
    const frame = await answered;
    connection.close();
    return frame;
  }

  async #command(type: number, ...payload: Buffer[]): Promise<void> {
    const frame = await this.#ask(type, ...payload);
    if (frame === undefined) throw new EnxameError('not-found', 'the container has exited');
    if (frame.type === frameTypes.failed) throw refusal('container', frame);
  }
}

/** Explains a plan that the shim could not decode. An upgrade does not replace the shims of running containers. */
function explainVersion(failure: LaunchFailure): LaunchFailure {
  if (!failure.step.startsWith('decode plan')) return failure;
  const words =
    'this container was started by another version of Enxame, and that version does not support this operation; restart the container';
  return { ...failure, message: `${words} (${failure.message})` };
}

function refusal(what: string, frame: Frame): EnxameError {
  const failure = readFailed(new PayloadReader(frame.payload));
  const code = failure.errno === constants.errno.ESRCH ? 'not-found' : 'failed-precondition';
  return new EnxameError(code, `${what}: ${failure.message}`);
}
