/**
 * Keeps this node's manager process running. The manager survives a crash of the agent: the next agent finds it and
 * leaves it running. After an upgrade, a manager from another build is replaced.
 */
import { buildOf, isServed, LogLimiter, readIfPresent, replaceWhole } from '#libs/files';
import type { NodeConfig } from '#libs/model';
import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Backoff } from '#libs/concurrency';
import { isJournal, type Log } from '#libs/log';
import { CrashStreak } from './crash-streak.js';
import { managerAllocatorVariables, managerHeapFlags } from './manager-heap.js';
import { commandLineOf, signal } from './processes.js';

export interface ManagerProcessOptions {
  config: Pick<NodeConfig, 'stateDir' | 'runDir' | 'managerSocket'>;
  /** The manager's compiled main file. */
  mainFile: string;
  fraction(): number;
  log: Log;
}

const restartBackoff = { firstMs: 100, maxMs: 5_000 };
const adoptedCheckMs = 100;
const steadyAfterMs = 10_000;
const stopTimeoutMs = 10_000;
const stopPollMs = 50;

export class ManagerProcess {
  readonly #options: ManagerProcessOptions;
  readonly #backoff: Backoff;
  readonly #pidFile: string;
  /** Records the build of the running process. */
  readonly #buildFile: string;
  /** The manager's configuration: the node's own, plus the node's current cluster membership. */
  readonly #configFile: string;
  readonly #logFile: string;
  readonly #logLimiter: LogLimiter;
  #config: NodeConfig | undefined;
  readonly #crashes = new CrashStreak();
  #wanted = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ManagerProcessOptions) {
    this.#options = options;
    this.#backoff = new Backoff({ ...restartBackoff, fraction: options.fraction });
    this.#pidFile = join(options.config.runDir, 'manager.pid');
    this.#buildFile = join(options.config.runDir, 'manager.build');
    this.#configFile = join(options.config.stateDir, 'manager.json');
    this.#logFile = join(options.config.stateDir, 'manager.log');
    this.#logLimiter = new LogLimiter(this.#logFile);
  }

  /** Writes the configuration for the next start of the process. */
  configure(config: NodeConfig): void {
    this.#config = config;
    const text = `${JSON.stringify(config, null, 2)}\n`;
    if (readIfPresent(this.#configFile) === text) return;
    mkdirSync(config.stateDir, { recursive: true, mode: 0o700 });
    // Not synced to disk, because the agent checks the file whenever it starts the manager.
    replaceWhole(this.#configFile, text);
  }

  /** Adopts the running manager, or starts one. Failures, such as a full disk, are retried and do not hold up the agent. */
  start(config: NodeConfig): void {
    this.#config = config;
    this.#wanted = true;
    this.#logLimiter.start();
    this.#attempt();
  }

  #attempt(): void {
    this.#begin().catch((error: unknown) => {
      this.#options.log('error', 'cannot start the manager process', { error });
      this.#startAgain(performance.now());
    });
  }

  async #begin(): Promise<void> {
    this.configure(this.#config!);
    const build = await buildOf(this.#options.mainFile);
    const pid = this.#livingPid();
    if (pid !== undefined && readIfPresent(this.#buildFile) !== build) {
      this.#options.log(
        'info',
        'the running manager process is from another Enxame build; replacing the process',
        { pid },
      );
      await this.#end(pid);
    }
    mkdirSync(this.#options.config.runDir, { recursive: true, mode: 0o700 });
    if (readIfPresent(this.#buildFile) !== build) writeFileSync(this.#buildFile, build, { mode: 0o600 });
    if (this.#wanted) this.#findOrSpawn();
  }

  #findOrSpawn(): void {
    const pid = this.#livingPid();
    if (pid === undefined) {
      this.#spawn();
      return;
    }
    this.#options.log('info', 'reconnected to the running manager process', { pid });
    this.#watchAdopted(pid, performance.now());
  }

  /** Sends SIGTERM, then SIGKILL after a timeout. Resolves when the process has exited. */
  async stop(): Promise<void> {
    this.#wanted = false;
    this.#logLimiter.stop();
    clearTimeout(this.#timer);
    const pid = this.#livingPid();
    if (pid !== undefined) await this.#end(pid);
  }

  async #end(pid: number): Promise<void> {
    signal(pid, 'SIGTERM');
    for (let waitedMs = 0; this.#livingPid() === pid; waitedMs += stopPollMs) {
      if (waitedMs >= stopTimeoutMs) signal(pid, 'SIGKILL');
      await sleep(stopPollMs);
    }
    rmSync(this.#pidFile, { force: true });
  }

  get crashCount(): number {
    return this.#wanted ? this.#crashes.countAt(performance.now()) : 0;
  }

  /** Returns whether the manager is listening on its socket. A running manager may still be starting. */
  isAnswering(): Promise<boolean> {
    return isServed(this.#options.config.managerSocket);
  }

  #spawn(): void {
    const { config, mainFile, log } = this.#options;
    mkdirSync(config.runDir, { recursive: true, mode: 0o700 });
    mkdirSync(config.stateDir, { recursive: true, mode: 0o700 });
    // Under systemd, log to the journal, which collects all of the node's output and limits its size. Its stream
    // outlives this process.
    const output = isJournal() ? 1 : openSync(this.#logFile, 'a', 0o600);
    const startedAt = performance.now();
    const flags = managerHeapFlags();
    const child = spawn(process.execPath, [...flags, mainFile, '--config', this.#configFile], {
      // Start a new session, so that the manager does not exit with this process or its terminal.
      detached: true,
      stdio: ['ignore', output, output],
      env: {
        ...managerAllocatorVariables,
        // Node.js keeps the compiled bundle there, which shortens the next start.
        NODE_COMPILE_CACHE: join(config.runDir, 'compile-cache'),
        ...process.env,
      },
    });
    if (output !== 1) closeSync(output);
    child.once('error', (error) => {
      log('error', 'cannot start the manager process', { error });
      this.#startAgain(startedAt);
    });
    child.once('exit', (code, signalName) => {
      if (!this.#wanted) return;
      log('warn', 'the manager process exited; restarting it', { code, signal: signalName });
      if (code !== 0) this.#crashes.add(performance.now());
      this.#startAgain(startedAt);
    });
    if (child.pid === undefined) return;
    try {
      writeFileSync(this.#pidFile, `${child.pid}\n`, { mode: 0o600 });
    } catch (error) {
      // Kill the process, because without its PID file nothing could find or stop it later.
      child.kill('SIGKILL');
      throw error;
    }
    child.unref();
  }

  /**
   * Restarts the manager: at once if it had been running steadily, and with backoff if it exited soon after starting.
   */
  #startAgain(startedAt: number): void {
    if (!this.#wanted) return;
    clearTimeout(this.#timer);
    const wasSteady = performance.now() - startedAt > steadyAfterMs;
    if (wasSteady) this.#backoff.reset();
    this.#timer = setTimeout(() => this.#attempt(), wasSteady ? 0 : this.#backoff.next());
  }

  /** Polls a manager that an earlier agent started, because only a parent is notified of an exit. */
  #watchAdopted(pid: number, foundAt: number): void {
    this.#timer = setTimeout(() => {
      if (!this.#wanted) return;
      if (this.#livingPid() === pid) this.#watchAdopted(pid, foundAt);
      else this.#startAgain(foundAt);
    }, adoptedCheckMs);
  }

  /** Returns the recorded PID if that process is still this node's manager, and not another that has reused the PID. */
  #livingPid(): number | undefined {
    const pid = Number(readIfPresent(this.#pidFile)?.trim());
    if (!Number.isInteger(pid) || pid <= 1) return undefined;
    const arguments_ = commandLineOf(pid);
    // Compare only the file name, because another version may have been installed in another directory.
    const isManager = arguments_.some((argument) => basename(argument) === basename(this.#options.mainFile));
    return isManager && arguments_.includes(this.#configFile) ? pid : undefined;
  }
}
