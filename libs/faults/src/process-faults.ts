/**
 * Implements fault domains with Node's AsyncLocalStorage, which carries the domain from the code that registers a
 * callback to the callback itself. The `uncaughtException` and `unhandledRejection` handlers call `take` to find out
 * whether a domain owns the error.
 */
import type { Emitter, FaultDomain, FaultDomains } from '#libs/model';
import { AsyncLocalStorage } from 'node:async_hooks';

interface Scope {
  domain: FaultDomain;
  /** Rejects the promise of `contain` while it is pending. */
  reject?: ((error: unknown) => void) | undefined;
}

/**
 * Whether `take` must clear the context. Since Node 24, the context of a callback that threw stays current, and later
 * callbacks without a context would inherit it.
 */
const contextLeaks = Number(process.versions.node.split('.')[0]) >= 24;

export class ProcessFaults implements FaultDomains {
  readonly #scopes = new AsyncLocalStorage<Scope | undefined>();
  readonly #tell: (error: unknown, domain: FaultDomain) => void;
  readonly #counts = new Map<string, number>();

  constructor(tell: (error: unknown, domain: FaultDomain) => void) {
    this.#tell = tell;
  }

  /** Faults since the start of the process, by kind of domain. */
  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  async contain<Result>(domain: FaultDomain, work: () => Promise<Result>): Promise<Result> {
    const scope: Scope = { domain };
    const faulted = new Promise<never>((_resolve, reject) => {
      scope.reject = reject;
    });
    try {
      return await Promise.race([this.#scopes.run(scope, work), faulted]);
    } finally {
      scope.reject = undefined;
    }
  }

  within<Result>(domain: FaultDomain, work: () => Result): Result {
    return this.#scopes.run({ domain }, work);
  }

  outside<Result>(work: () => Result): Result {
    return this.#scopes.getStore() === undefined ? work() : this.#scopes.run(undefined, work);
  }

  adopt(emitter: Emitter): void {
    const scope = this.#scopes.getStore();
    if (scope === undefined) return;
    const emit = Object.getPrototypeOf(emitter).emit as Emitter['emit'];
    // Node's parsers and streams do not recover from an error thrown through them, so it is caught here.
    emitter.emit = (...event) => {
      try {
        return this.#scopes.run(scope, () => emit.apply(emitter, event));
      } catch (error) {
        if (!this.#end(scope, error)) throw error;
        return true;
      }
    };
  }

  /**
   * Must be called in the async context of the error. Returns false if no domain owns the error, in which case the
   * process must exit.
   */
  take(error: unknown): boolean {
    const scope = this.#scopes.getStore();
    if (contextLeaks) this.#scopes.enterWith(undefined);
    return scope !== undefined && this.#end(scope, error);
  }

  #end({ domain, reject }: Scope, error: unknown): boolean {
    if (reject === undefined && domain.isOpen?.() !== true) return false;
    this.#counts.set(domain.kind, (this.#counts.get(domain.kind) ?? 0) + 1);
    this.#tell(error, domain);
    reject?.(error);
    try {
      this.outside(() => domain.faulted?.(error, reject === undefined ? 'after' : 'during'));
      return true;
    } catch (failure) {
      this.#tell(failure, domain);
      return false;
    }
  }
}
