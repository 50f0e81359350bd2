/**
 * The HAProxy processes of a node: a master that binds the ports and handles no traffic, the current worker, and old workers that
 * finish their connections. They outlive the agent, and the next agent adopts them.
 */
import { HangWatch } from '#libs/faults';
import { gatewayFiles } from '#libs/gateway';
import { EnxameError } from '#libs/model';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { createConnection } from 'node:net';
import { text } from 'node:stream/consumers';
import type { GatewayFolder } from './gateway-folder.js';
import { readProcess, signal } from '../node/processes.js';
import { until } from '../node/until.js';

export const haproxyLogFile = 'haproxy.log';
const masterSocket = 'master.sock';
const pidFile = 'master.pid';
/** The time that HAProxy gets to load its configuration. It allows for 10,000 routes on a slow machine. */
const loadMsMax = 120_000;
const exitMsMax = 1_000;
const exitPollMs = 50;
/** The longest line of commands, because HAProxy reads each line into one buffer. */
const lineBytesMax = 12_000;

/** HAProxy has refused its configuration. `alert` is HAProxy's own message. */
export class RefusedConfiguration extends EnxameError {
  constructor(readonly alert: string) {
    super('internal', `HAProxy refused its configuration: ${alert}`);
  }
}

export interface Workers {
  current: number | undefined;
  /** Oldest first. */
  old: number[];
}

export class Haproxy {
  readonly #folder: GatewayFolder;
  readonly #binary: string | undefined;
  readonly #commandMsMax: number;
  #pid: number | undefined;
  /** True if this process started the master, and so is notified of its exit. */
  #isChild = false;
  #isStopping = false;
  /** The master has not answered the last reload. */
  #owesReload = false;
  /** Called when a master that this process started has exited. */
  onExit: (() => void) | undefined;

  constructor(folder: GatewayFolder, binary: string | undefined, commandMsMax = 10_000) {
    this.#commandMsMax = commandMsMax;
    this.#folder = folder;
    this.#binary = binary;
  }

  /** Looks for a master that an earlier agent started. */
  adopt(): void {
    const pid = Number(this.#folder.read(pidFile));
    if (this.#argumentsOf(pid) !== undefined) this.#pid = pid;
  }

  get isRunning(): boolean {
    return this.#pid !== undefined && isAlive(this.#pid);
  }

  /** The exit of an adopted master can only be noticed by polling. */
  get isAdopted(): boolean {
    return this.#pid !== undefined && !this.#isChild;
  }

  /** True if the master was started or adopted, and has exited unexpectedly. */
  get hasDied(): boolean {
    return this.#pid !== undefined && !isAlive(this.#pid);
  }

  /**
   * Starts or reloads HAProxy with the files in the directory. Resolves when only the new worker accepts requests.
   * After a `RefusedConfiguration`, the previous worker keeps running.
   */
  async load(): Promise<void> {
    // Reload only a master that runs our binary: a reload executes the master's original path, which may belong to
    // another installation. Search all arguments, because in a source checkout HAProxy runs through a dynamic loader.
    if (this.isRunning && this.#argumentsOf(this.#pid!)?.some((word) => word === this.#binary))
      return this.#reload().catch((error: unknown) => {
        this.#owesReload = !(error instanceof RefusedConfiguration);
        throw error;
      });
    await this.kill();
    await this.#start();
  }

  /** Stops listening, and lets `finish` wait for the requests in flight. */
  async stop(finish: () => Promise<void>): Promise<void> {
    if (this.isRunning) {
      signal(this.#pid!, 'SIGUSR1');
      this.#isStopping = true;
      await finish().finally(() => (this.#isStopping = false));
    }
    await this.kill();
  }

  /**
   * Returns a watch that kills HAProxy if its newest worker hangs. A worker keeps serving without its master, so the
   * master is watched only while it has not answered a reload.
   */
  hangWatch(killed: () => void): HangWatch {
    return new HangWatch({
      pid: () => {
        if (this.#pid === undefined || this.#isStopping) return undefined;
        return this.#owesReload ? this.#pid : childrenOf(this.#pid).at(-1);
      },
      ask: () => this.#ask(this.#owesReload ? masterSocket : gatewayFiles.apiSocket, 'show version'),
      hung: () => {
        signal(-this.#pid!, 'SIGKILL');
        killed();
      },
    });
  }

  /** Resolves when the ports are free. */
  async kill(): Promise<void> {
    const pid = this.#pid;
    if (pid === undefined) return;
    const workers = childrenOf(pid);
    signal(-pid, 'SIGKILL');
    await until(exitMsMax, async () => ![pid, ...workers].some(isAlive));
    this.#pid = undefined;
  }

  /** Sends commands to the current worker, in order, and returns the lines of all answers. */
  async send(commands: readonly string[]): Promise<string[]> {
    const answers: string[] = [];
    for (const line of batchesOf(commands)) answers.push(await this.#ask(gatewayFiles.apiSocket, line));
    return answers.flatMap((answer) => answer.split('\n')).filter((line) => line !== '');
  }

  /**
   * Resolves with undefined if the worker has exited. The exit is polled for, because the master never answers if the
   * worker exits just as the command is passed on.
   */
  async askWorker(pid: number, command: string): Promise<string | undefined> {
    const exited = new AbortController();
    const watch = setInterval(() => isAlive(pid) || exited.abort(), exitPollMs);
    try {
      return await this.#ask(masterSocket, `@!${pid} ${command}`, { signal: exited.signal });
    } catch (error) {
      if (isAlive(pid)) throw error;
      return undefined;
    } finally {
      clearInterval(watch);
    }
  }

  async workers(): Promise<Workers> {
    const [current = '', old = ''] = (await this.#ask(masterSocket, 'show proc')).split('# old workers');
    const pidsIn = (part: string): number[] =>
      Array.from(part.matchAll(/^(\d+) +worker /gm), ([, pid]) => Number(pid));
    return { current: pidsIn(current)[0], old: pidsIn(old).reverse() };
  }

  /** Like `workers`, but does not ask a master that has only one child. */
  async workersQuickly(): Promise<Workers> {
    const children = this.#pid === undefined ? [] : childrenOf(this.#pid);
    return children.length === 1 ? { current: children[0], old: [] } : this.workers();
  }

  /** Cuts an old worker's connections. */
  endWorker(pid: number): void {
    signal(pid, 'SIGTERM');
  }

  async #start(): Promise<void> {
    if (this.#binary === undefined)
      throw new EnxameError('unavailable', 'HAProxy is missing from this installation. Reinstall Enxame');
    this.#folder.write(haproxyLogFile, '');
    const log = openSync(this.#folder.pathOf(haproxyLogFile), 'a');
    const options = [
      '-W',
      '-S',
      `unix@${masterSocket},mode,600`,
      '-f',
      this.#folder.pathOf(gatewayFiles.config),
    ];
    const child = spawn(this.#binary, options, {
      cwd: this.#folder.path,
      detached: true,
      env: {},
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    child.unref();
    this.#isChild = true;
    this.#owesReload = false;
    this.#pid = child.pid;
    await once(child, 'spawn');
    this.#folder.write(pidFile, String(child.pid));
    const isUp = async (): Promise<boolean> =>
      (await this.workers().catch(() => undefined))?.current !== undefined;
    if ((await until(loadMsMax, async () => !this.isRunning || (await isUp()))) && this.isRunning) {
      child.once('exit', () => this.onExit?.());
      return;
    }
    await this.kill();
    throw failureOf(this.#folder.read(haproxyLogFile) ?? '');
  }

  async #reload(): Promise<void> {
    const { current: previous } = await this.workers();
    this.#owesReload = false;
    const answer = await this.#ask(masterSocket, 'reload', { waitMs: loadMsMax });
    if (!answer.startsWith('Success=1')) throw failureOf(answer);
    if (previous === undefined) return;
    // Wait until the old worker is stopping, because until then it sends requests to its old list of tasks.
    const isStopping = async (): Promise<boolean> => {
      const info = await this.askWorker(previous, 'show info').catch(() => '');
      return info === undefined || /^Stopping: 1$/m.test(info) || !isAlive(previous);
    };
    if (await until(this.#commandMsMax, isStopping)) return;
    // `show info` goes through the master. If the master is what hangs, `workers` rejects and the worker is not killed.
    await this.workers();
    if (!(await isStopping())) signal(previous, 'SIGKILL');
  }

  #ask(file: string, line: string, options: { waitMs?: number; signal?: AbortSignal } = {}): Promise<string> {
    const { waitMs = this.#commandMsMax, ...more } = options;
    const socket = createConnection({ path: this.#folder.pathOf(file), ...more });
    socket.setTimeout(waitMs, () =>
      socket.destroy(new EnxameError('unavailable', `HAProxy did not answer within ${waitMs / 1000} s`)),
    );
    socket.end(`${line}\n`);
    return text(socket);
  }

  /** Undefined if that process is not this node's HAProxy. */
  #argumentsOf(pid: number): string[] | undefined {
    const words = readProcess(pid, 'cmdline').split('\0');
    return words.includes(this.#folder.pathOf(gatewayFiles.config)) ? words : undefined;
  }
}

/** Joins commands into as few lines as possible. A command with a payload must be alone on its line. */
function batchesOf(commands: readonly string[]): string[] {
  const lines: string[] = [];
  for (const command of commands) {
    const last = lines.at(-1);
    const joined = `${last};${command}`;
    if (last === undefined || joined.length > lineBytesMax || joined.includes('\n')) lines.push(command);
    else lines[lines.length - 1] = joined;
  }
  return lines;
}

function failureOf(output: string): Error {
  const [, alert] = /^\[ALERT\] +\(\d+\) : (?:config : )?(.*(?:\n +.*)*)/m.exec(output) ?? [];
  if (alert !== undefined) return new RefusedConfiguration(alert.replace(/\s+/g, ' '));
  // For example, an error from the dynamic linker.
  const words = output.trim().split('\n').at(-1) || 'it gave no reason';
  return new EnxameError('unavailable', `HAProxy did not start: ${words}`);
}

export function residentBytes(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readProcess(pid, 'status'))?.[1] ?? 0) * 1024;
}

function isAlive(pid: number): boolean {
  return /\) [^ZX]/.test(readProcess(pid, 'stat'));
}

function childrenOf(pid: number): number[] {
  return readProcess(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(Number);
}
