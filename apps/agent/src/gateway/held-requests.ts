/** Requests that wait for a service's task: it scales up from zero, or its only task is being replaced. */
import type { Verdict } from '#libs/gateway';
import type { ServiceId } from '#libs/model';

const limitsDefault = {
  perServiceMax: 1_000,
  totalMax: 4_000,
  waitMsMax: 60_000,
  /** Must stay below the time that HAProxy waits for a verdict. */
  replacementWaitMsMax: 240_000,
};
const pollMs = 25;

export const unavailable: Verdict = {
  isAllowed: false,
  status: 503,
  headers: [
    ['retry-after', '5'],
    ['content-type', 'text/plain'],
  ],
  body: Buffer.from('no available server\n'),
};

export interface HeldRequestsOptions {
  /** Undefined while the requests for this entrance of the service are to keep waiting. */
  verdict(serviceId: ServiceId, entrance: string): Promise<Verdict | undefined>;
  /** Reports the number of held requests, which wakes a sleeping service. */
  counted(serviceId: ServiceId, held: number): void;
  /** True while the service's only task is replaced. Its requests then also wait for the old task to finish. */
  isBeingReplaced(serviceId: ServiceId): boolean;
  limits?: typeof limitsDefault;
}

/** The function that releases each request, and the request's entrance. */
type Waiting = Map<(verdict: Verdict) => void, string>;

export class HeldRequests {
  readonly #options: HeldRequestsOptions;
  readonly #services = new Map<ServiceId, Waiting>();
  readonly #sleepers = new Set<() => void>();
  #total = 0;

  constructor(options: HeldRequestsOptions) {
    this.#options = options;
  }

  /** `gone` aborts when nobody waits for the verdict any more. */
  hold(serviceId: ServiceId, entrance: string, gone?: AbortSignal): Promise<Verdict> {
    const { counted, isBeingReplaced, limits = limitsDefault } = this.#options;
    const known = this.#services.get(serviceId);
    const waiting: Waiting = known ?? new Map();
    if (waiting.size >= limits.perServiceMax || this.#total >= limits.totalMax)
      return Promise.resolve(unavailable);
    return new Promise((resolve) => {
      const release = (verdict: Verdict): void => {
        if (!waiting.delete(release)) return;
        clearTimeout(timer);
        this.#total--;
        counted(serviceId, waiting.size);
        resolve(verdict);
      };
      let timer = setTimeout(() => {
        if (!isBeingReplaced(serviceId)) return release(unavailable);
        timer = setTimeout(release, limits.replacementWaitMsMax - limits.waitMsMax, unavailable);
      }, limits.waitMsMax);
      gone?.addEventListener('abort', () => release(unavailable));
      waiting.set(release, entrance);
      this.#total++;
      counted(serviceId, waiting.size);
      if (known === undefined) void this.#watch(serviceId, waiting);
    });
  }

  /** Call it when a service's verdict may have changed. */
  recheck(): void {
    for (const wake of this.#sleepers) wake();
  }

  stop(): void {
    for (const waiting of this.#services.values()) for (const release of waiting.keys()) release(unavailable);
  }

  async #watch(serviceId: ServiceId, waiting: Waiting): Promise<void> {
    this.#services.set(serviceId, waiting);
    const judge = async (entrance: string): Promise<void> => {
      const verdict = await this.#options.verdict(serviceId, entrance);
      if (verdict !== undefined) for (const [release, own] of waiting) if (own === entrance) release(verdict);
    };
    while (waiting.size > 0) {
      await Promise.all(Array.from(new Set(waiting.values()), judge));
      if (waiting.size > 0) await this.#sleep();
    }
    this.#services.delete(serviceId);
  }

  #sleep(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, pollMs);
      this.#sleepers.add(wake);
    });
  }
}
