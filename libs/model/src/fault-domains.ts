/**
 * A fault domain is the unit of work that an uncaught error in a callback aborts or restarts, instead of the whole
 * process.
 */

export interface FaultDomain {
  /** The label in logs and metrics, such as `request` or `container`. */
  readonly kind: string;
  /** Id within the kind, for the log. */
  readonly name: string;
  /**
   * Called after an uncaught error in a callback. `when` is `during` if work passed to `contain` was pending and has
   * been rejected with the error, and `after` if no promise was left to reject.
   */
  faulted?(error: unknown, when: 'during' | 'after'): void;
  /**
   * Whether callbacks that run after the work has settled still belong to the domain. By default they do not, and their
   * errors end the process.
   */
  isOpen?(): boolean;
}

export interface FaultDomains {
  /** Runs asynchronous work in the domain. An uncaught error in any callback that the work sets up rejects the promise. */
  contain<Result>(domain: FaultDomain, work: () => Promise<Result>): Promise<Result>;
  /** Runs a function in the domain, for work without an end such as listening. Synchronous errors go to the caller. */
  within<Result>(domain: FaultDomain, work: () => Result): Result;
  /** Runs a function outside of every domain: for resources that the first user creates and all share. */
  outside<Result>(work: () => Result): Result;
  /** Runs the listeners of an emitter in the current domain. Sockets that a server accepts carry no context of their own. */
  adopt(emitter: Emitter): void;
}

export interface Emitter {
  emit(event: string | symbol, ...values: unknown[]): boolean;
}

/** No domains: every uncaught error ends the process. */
export const undivided: FaultDomains = {
  contain: (_domain, work) => work(),
  within: (_domain, work) => work(),
  outside: (work) => work(),
  adopt: () => undefined,
};

/** A proxy whose methods run outside of every domain, for components that all domains share. */
export function sharedBy<Part extends object>(domains: Pick<FaultDomains, 'outside'>, part: Part): Part {
  const methods = new Map<string | symbol, unknown>();
  return new Proxy(part, {
    get(target, name) {
      const known = methods.get(name);
      if (known !== undefined) return known;
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== 'function') return value;
      const method = (...values: unknown[]): unknown =>
        domains.outside(() => Reflect.apply(value, target, values) as unknown);
      methods.set(name, method);
      return method;
    },
  });
}
