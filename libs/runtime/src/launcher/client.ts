import { HangWatch } from '#libs/faults';
import { randomInt } from 'node:crypto';
import { buildOf, LogLimiter } from '#libs/files';
import { EnxameError, undivided } from '#libs/model';
import { readFailed, readStarted } from './answers.js';
import { FrameConnection } from './connection.js';
import { endLauncherOfOtherBuild, readHello } from './end-other-build.js';
import type { LaunchPlan } from './launch-plan.js';
import type { LaunchOutcome } from './outcome.js';
import { encodeLaunchPlan } from './plan-codec.js';
import { startLauncher } from './start-launcher.js';
import { frameTypes, PayloadReader, text, u32, type Frame } from './wire.js';
import type { LauncherClientOptions } from './start-launcher.js';

/** How long a launcher may take to answer after it was started. */
const startMsMax = 5000;

interface Waiter {
  resolve(answer: { type: number; payload: PayloadReader }): void;
  reject(error: Error): void;
}

export function createLauncherClient(options: LauncherClientOptions): LauncherClient {
  return new LauncherClient(options);
}

/**
 * The agent's client for the launcher's socket. It connects on first use, and again after the launcher has died. If no
 * launcher of this build answers, it starts one. Running shims are not affected.
 */
export class LauncherClient {
  #connecting: Promise<{ pid: number }> | undefined;
  #connection: FrameConnection | undefined;
  readonly #waiters = new Map<number, Waiter>();
  #hangs: HangWatch | undefined;
  #lastRequest = randomInt(1 << 30);
  readonly #options: LauncherClientOptions;
  readonly #logLimiter: LogLimiter;

  constructor(options: LauncherClientOptions) {
    this.#options = options;
    this.#logLimiter = new LogLimiter(options.logPath);
  }

  /** Makes sure that a launcher is running, and returns its pid. */
  connect(): Promise<{ pid: number }> {
    this.#logLimiter.start();
    const { faults = undivided } = this.#options;
    this.#connecting ??= faults
      .outside(() => this.#open())
      .catch((error: unknown) => {
        this.#connecting = undefined;
        throw error;
      });
    return this.#connecting;
  }

  /**
   * Many may be in flight. Throws `unavailable` when the launcher died before it answered: the container may or may
   * not run, so look for its shim (`ShimClient.status`) before trying again.
   */
  async launch(plan: LaunchPlan): Promise<LaunchOutcome> {
    const encoded = encodeLaunchPlan(plan);
    await this.connect();
    const answer = await this.#ask(frameTypes.launch, encoded);
    if (answer.type === frameTypes.started) return readStarted(answer.payload);
    if (answer.type === frameTypes.failed) return readFailed(answer.payload);
    throw new EnxameError(
      'internal',
      `internal error: the container launcher sent an unexpected reply (type ${answer.type}) to a launch request`,
    );
  }

  /**
   * Removes a directory of exited containers with its contents. Does not start a launcher: throws `unavailable` if none
   * is connected.
   */
  async remove(path: string): Promise<void> {
    if (this.#connection === undefined)
      throw new EnxameError('unavailable', `cannot remove ${path}: not connected to the container launcher`);
    const { type, payload } = await this.#ask(frameTypes.remove, text(path));
    if (type !== frameTypes.ok)
      throw new EnxameError('internal', `cannot remove ${path}: ${readFailed(payload).message}`);
  }

  /** Stops the launcher. Shims and containers keep running. */
  async shutdown(): Promise<void> {
    await this.connect();
    await this.#ask(frameTypes.shutdown);
    this.close();
  }

  /** Closes the socket. The launcher keeps running. */
  close(): void {
    this.#logLimiter.stop();
    this.#hangs?.stop();
    this.#connection?.close();
  }

  async #open(): Promise<{ pid: number }> {
    const build = await buildOf(this.#options.binaryPath);
    await endLauncherOfOtherBuild(this.#options.socketPath, build);
    const deadline = Date.now() + startMsMax;
    this.#connection =
      (await this.#tryConnect()) ??
      (await startLauncher(this.#options, build, deadline, () => this.#tryConnect()));
    const hello = () => this.#ask(frameTypes.hello, text(build));
    const { pid } = readHello((await hello()).payload);
    const hung = (): void => {
      process.kill(pid, 'SIGKILL');
      this.#options.hung?.();
    };
    this.#hangs = new HangWatch({ pid: () => this.#connection && pid, ask: hello, hung });
    this.#hangs.start();
    return { pid };
  }

  #tryConnect(): Promise<FrameConnection | undefined> {
    return FrameConnection.open(this.#options.socketPath, {
      frame: (frame) => this.#take(frame),
      closed: (error) => this.#lose(error),
    });
  }

  #ask(type: number, ...payload: Buffer[]): Promise<{ type: number; payload: PayloadReader }> {
    const request = (this.#lastRequest = (this.#lastRequest + 1) >>> 0);
    return new Promise((resolve, reject) => {
      this.#waiters.set(request, { resolve, reject });
      this.#connection?.send(type, u32(request), ...payload);
    });
  }

  #take(frame: Frame): void {
    const payload = new PayloadReader(frame.payload);
    const request = payload.u32();
    const waiter = this.#waiters.get(request);
    this.#waiters.delete(request);
    waiter?.resolve({ type: frame.type, payload });
  }

  #lose(cause: Error | undefined): void {
    this.#hangs?.stop();
    this.#connection = undefined;
    this.#connecting = undefined;
    const waiters = [...this.#waiters.values()];
    this.#waiters.clear();
    for (const waiter of waiters)
      waiter.reject(new EnxameError('unavailable', 'the container launcher has exited', { cause }));
  }
}
