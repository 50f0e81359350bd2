/**
 * Tracks whether this node can start containers. A failed start may be caused by the image, the command or the node, so
 * the node is tested with a probe container that needs no user's image or command. While the probe fails, the cluster
 * sends no tasks here, and the probe is retried.
 */
import { backoffMs, describeError } from '#libs/model';
import type { Log } from '#libs/log';

export interface StartHealthOptions {
  /** Throws with the reason if the node cannot start a container. */
  probe(): Promise<void>;
  /** Called when `fault` changes. */
  changed(): void;
  log: Log;
  /** The pause between probes while there is a fault. It doubles each time. */
  pauseMs?: { first: number; max: number };
}

export class StartHealth {
  readonly #options: StartHealthOptions;
  #fault: string | undefined;
  #isProbing = false;
  #isStopped = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: StartHealthOptions) {
    this.#options = options;
  }

  get fault(): string | undefined {
    return this.#fault;
  }

  /** Called when a container fails to start. Does nothing if a probe is already running or scheduled. */
  suspect(): void {
    if (this.#isProbing || this.#isStopped || this.#fault !== undefined) return;
    void this.#probe();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  async #probe(attempt = 1): Promise<void> {
    this.#isProbing = true;
    const reason = await this.#options.probe().then(() => undefined, describeError);
    this.#isProbing = false;
    if (this.#isStopped) return;
    this.#become(reason === undefined ? undefined : `this node cannot start containers: ${reason}`);
    const { pauseMs = { first: 1_000, max: 30_000 } } = this.#options;
    if (reason !== undefined)
      this.#timer = setTimeout(() => void this.#probe(attempt + 1), backoffMs(pauseMs, attempt));
  }

  #become(fault: string | undefined): void {
    if (fault === this.#fault) return;
    this.#fault = fault;
    if (fault === undefined) this.#options.log('info', 'this node can start containers again');
    else this.#options.log('warn', fault);
    this.#options.changed();
  }
}
