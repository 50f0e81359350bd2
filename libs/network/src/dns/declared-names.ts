/**
 * The names that belong to each container's own stack. A stack keeps a name until it is deployed without it, and a
 * container for as long as it lives, so that no task turns to another stack's `db` when its own is removed.
 */
import type { StackNames } from '../contract.js';
import { keepNewest } from '../keep-newest.js';

const containersMax = 10_000;
const borrowedMax = 100;
/** A script creates one service after another, so a stack that gained a name this recently may gain more. */
const formingMs = 3_000;
/** Only a container that joined this recently can be ahead of its stack. */
const youngMs = 30_000;

interface Member {
  stack: string;
  revisionId: string;
  /** The names that the stack has had since the container joined. */
  earlier: readonly string[];
  borrowed?: Set<string>;
  joinedAtMs: number;
}

export class DeclaredNames {
  #byStack: ReadonlyMap<string, StackNames> = new Map();
  /** The names that each stack has had since it was last deployed. */
  #kept = new Map<string, readonly string[]>();
  /** The revisions made by a `docker stack deploy` that is still running. */
  #early = new Set<string>();
  readonly #containers = new Map<string, Member>();
  readonly #changedAtMs = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** `isNew` is false for a container that already runs. Those that joined least recently are forgotten first. */
  join(containerId: string, stack: string, isNew: boolean, revisionId = ''): void {
    const joinedAtMs = isNew ? this.#nowMs() : -Infinity;
    const member = this.#containers.get(containerId) ?? { stack, revisionId, earlier: [], joinedAtMs };
    keepNewest(this.#containers, containerId, member, containersMax);
  }

  follow(byStack: ReadonlyMap<string, StackNames>): void {
    const before = this.#byStack;
    this.#byStack = new Map(byStack);
    for (const stack of before.keys()) if (!byStack.has(stack)) this.#changedAtMs.delete(stack);
    const [keptBefore, early] = [this.#kept, new Set<string>()];
    this.#kept = new Map();
    for (const [stack, { names, revisions, isDeploying, deployedBy }] of byStack) {
      const was = before.get(stack);
      if (names.length > (was?.names.length ?? 0)) this.#changedAtMs.set(stack, this.#nowMs());
      const isDeployed = deployedBy.some((id) => !was?.deployedBy.includes(id));
      this.#kept.set(stack, isDeployed ? names : union(keptBefore.get(stack), names));
      for (const id of isDeploying ? revisions : [])
        if (this.#early.has(id) || !was?.revisions.includes(id)) early.add(id);
    }
    this.#early = early;
    for (const container of this.#containers.values()) {
      const [was, is] = [before.get(container.stack)?.names, byStack.get(container.stack)?.names];
      if (was === undefined || was === is) continue;
      container.earlier = union(container.earlier, is ? was : keptBefore.get(container.stack));
    }
  }

  /**
   * Records that the name has resolved outside the container's stack. If the stack later gains the name and loses it,
   * the name resolves outside again.
   */
  noteBorrowed(containerId: string, name: string): void {
    const container = this.#containers.get(containerId);
    if (container !== undefined && (container.borrowed ??= new Set()).size < borrowedMax)
      container.borrowed.add(name);
  }

  /** True if the container must not start yet, because the rest of its stack is still being written. */
  isAhead(containerId: string): boolean {
    return this.#early.has(this.#containers.get(containerId)?.revisionId ?? '');
  }

  /** True if the container's stack may be about to declare more names. */
  isForming(containerId: string): boolean {
    const { stack = '', joinedAtMs = -Infinity } = this.#containers.get(containerId) ?? {};
    const nowMs = this.#nowMs();
    return nowMs - joinedAtMs < youngMs && nowMs - (this.#changedAtMs.get(stack) ?? -Infinity) < formingMs;
  }

  /** `name` is in lower case. */
  has(containerId: string, name: string): boolean {
    const container = this.#containers.get(containerId);
    if (container === undefined) return false;
    if (this.#byStack.get(container.stack)?.names.includes(name)) return true;
    if (container.borrowed?.has(name)) return false;
    return container.earlier.includes(name) || this.#kept.get(container.stack)?.includes(name) === true;
  }
}

function union(ones: readonly string[] = [], others: readonly string[] = []): string[] {
  return [...new Set([...ones, ...others])];
}
