/** Keeps one node's daemon running, as systemd would on a machine of its own. */
import { backoffMs } from '#libs/model';
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LogLimiter } from '#libs/files';
import { shutDownNode } from './engine-client.js';
import type { DevNode } from './layout.js';

const agentMain = fileURLToPath(new URL('./agent.js', import.meta.url));
const restartDelayMs = { first: 100, max: 5_000 };
/** A daemon that has run this long is restarted at once, and its backoff starts over. */
const steadyAfterMs = 10_000;

export class NodeProcess {
  #child: ChildProcess | undefined;
  #stopping = false;
  #crashes = 0;
  #restartTimer: NodeJS.Timeout | undefined;
  readonly #logLimiter: LogLimiter;

  constructor(readonly node: DevNode) {
    this.#logLimiter = new LogLimiter(node.logFile);
  }

  start(): void {
    mkdirSync(dirname(this.node.logFile), { recursive: true });
    const log = openSync(this.node.logFile, 'a');
    this.#logLimiter.start();
    const daemon = [process.execPath, agentMain, '--config', this.node.configFile];
    const command = this.node.namespace
      ? ['nsenter', `--net=/run/netns/${this.node.namespace}`, '--', ...daemon]
      : daemon;
    const startedAt = performance.now();
    const child = spawn(command[0] as string, command.slice(1), {
      // Start a new session, so that Ctrl-C in the terminal reaches only the supervisor, which stops the nodes in
      // order.
      detached: true,
      stdio: ['ignore', log, log],
      // As in enxame.service.
      env: {
        ...process.env,
        UV_THREADPOOL_SIZE: '16',
        MALLOC_MMAP_THRESHOLD_: '1048576',
        MALLOC_ARENA_MAX: '2',
      },
    });
    closeSync(log);
    this.#child = child;
    child.on('exit', (code, signal) => {
      this.#child = undefined;
      if (this.#stopping) return;
      const wasSteady = performance.now() - startedAt > steadyAfterMs;
      this.#crashes = wasSteady ? 1 : this.#crashes + 1;
      console.log(
        `${this.node.name}: daemon exited (${signal ?? `code ${code}`}), restarting it; log: ${this.node.logFile}`,
      );
      this.#restartTimer = setTimeout(
        () => this.start(),
        wasSteady ? 0 : backoffMs(restartDelayMs, this.#crashes),
      );
    });
  }

  /** Stops the node's containers, its network and its processes. */
  async stop(): Promise<void> {
    this.#stopping = true;
    clearTimeout(this.#restartTimer);
    this.#logLimiter.stop();
    await shutDownNode(this.node.config.apiSocket);
    const child = this.#child;
    if (!child) return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    const timer = setTimeout(() => child.kill('SIGKILL'), 10_000);
    await gone;
    clearTimeout(timer);
  }
}
