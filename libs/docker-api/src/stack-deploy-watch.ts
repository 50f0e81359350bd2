/**
 * Notices when `docker stack deploy` begins and ends. The API has no request for either, but the command keeps one
 * connection, on which it lists the stack's services and then writes them one by one.
 */
import { stackDeployRenewMs, stackLabel, type StackDeployReport } from '#libs/model';
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Exchange } from './exchange.js';
import { parseFilters } from './filters.js';

/** A command that was suspended or cut off counts as ended this long after its last request. */
const silenceMsMax = 120_000;
const deployPath = /^\/(distribution\/.+\/json|services\/create|services\/[^/]+\/update)$/;

export class StackDeployWatch {
  readonly #listed = new WeakMap<Socket, string>();
  readonly #running = new WeakMap<Socket, { touch(): void; end(): void }>();
  readonly #report: (report: StackDeployReport) => Promise<void> | void;

  /** `report` must not reject. */
  constructor(report: (report: StackDeployReport) => Promise<void> | void) {
    this.#report = report;
  }

  /** Call this before each request is answered, so that a command is reported before its first write. */
  async observe(
    exchange: Pick<Exchange, 'request' | 'path' | 'query'>,
    mayDeploy: (stack: string) => boolean = () => true,
  ): Promise<void> {
    const { socket, headers } = exchange.request;
    // Other clients keep their connections for much longer than a deployment.
    if (!headers['user-agent']?.startsWith('Docker-Client/')) return;
    const running = this.#running.get(socket);
    const stack = this.#listed.get(socket);
    this.#listed.delete(socket);
    if (!deployPath.test(exchange.path)) {
      // With `--detach=false`, the command goes on to wait for the tasks.
      running?.end();
      const listed = listedStack(exchange);
      if (listed !== undefined) this.#listed.set(socket, listed);
    } else if (running) running.touch();
    else if (stack !== undefined && !socket.destroyed && mayDeploy(stack)) await this.#begin(socket, stack);
  }

  async #begin(socket: Socket, stack: string): Promise<void> {
    const id = randomUUID();
    const report = (isRunning: boolean) => this.#report({ id, stack, isRunning });
    const end = (): void => {
      clearInterval(renewal);
      clearTimeout(silence);
      socket.off('close', end);
      this.#running.delete(socket);
      void report(false);
    };
    const renewal = setInterval(() => void report(true), stackDeployRenewMs).unref();
    const silence = setTimeout(end, silenceMsMax).unref();
    socket.once('close', end);
    this.#running.set(socket, { touch: () => void silence.refresh(), end });
    await report(true);
  }
}

function listedStack({ path, query }: Pick<Exchange, 'path' | 'query'>): string | undefined {
  if (path !== '/services') return undefined;
  try {
    const [label] = parseFilters(query.get('filters'), ['label']).get('label') ?? [];
    return label?.startsWith(`${stackLabel}=`) ? label.slice(stackLabel.length + 1) : undefined;
  } catch {
    // The route itself reports a wrong filter.
    return undefined;
  }
}
