/**
 * The names that belong to each container's own stack. A service keeps a name until it is updated, so that neither
 * its containers nor their replacements turn to another stack's `db` when their own is removed.
 */
import type { StackNames } from '../contract.js';

const containersMax = 10_000;
/** A script creates one service after another, so a stack that gained a name this recently may gain more. */
const formingMs = 3_000;
/** Only a container that joined this recently can be ahead of its stack. */
const youngMs = 30_000;

interface Member {
  stack: string;
  revisionId: string;
  /** The names that the stack has given up since the container's revision was made. */
  dropped: readonly string[];
  joinedAtMs: number;
}

export class DeclaredNames {
  #byStack: ReadonlyMap<string, StackNames> = new Map();
  /** For each current revision, the names that its stack has given up since it was made. */
  #dropped = new Map<string, readonly string[]>();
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
    const known = this.#containers.get(containerId);
    this.#containers.delete(containerId);
    this.#containers.set(
      containerId,
      known ?? {
        stack,
        revisionId,
        dropped: this.#dropped.get(revisionId) ?? [],
        joinedAtMs: isNew ? this.#nowMs() : -Infinity,
      },
    );
    if (this.#containers.size > containersMax) this.#containers.delete(this.#containers.keys().next().value!);
  }

  follow(byStack: ReadonlyMap<string, StackNames>): void {
    const before = this.#byStack;
    this.#byStack = new Map(byStack);
    for (const stack of before.keys()) if (!byStack.has(stack)) this.#changedAtMs.delete(stack);
    const withLost = (dropped: readonly string[], stack: string): readonly string[] => {
      const [was = [], is = []] = [before.get(stack)?.names, byStack.get(stack)?.names];
      return was === is ? dropped : [...new Set([...dropped, ...was.filter((name) => !is.includes(name))])];
    };
    const [dropped, early] = [new Map<string, readonly string[]>(), new Set<string>()];
    for (const [stack, { names, revisions = [], isDeploying }] of byStack) {
      if (names.length > (before.get(stack)?.names.length ?? 0)) this.#changedAtMs.set(stack, this.#nowMs());
      for (const id of revisions) {
        const known = this.#dropped.get(id);
        dropped.set(id, known ? withLost(known, stack) : []);
        if (isDeploying && (!known || this.#early.has(id))) early.add(id);
      }
    }
    [this.#dropped, this.#early] = [dropped, early];
    for (const each of this.#containers.values()) each.dropped = withLost(each.dropped, each.stack);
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
    return (
      container.dropped.includes(name) || (this.#byStack.get(container.stack)?.names.includes(name) ?? false)
    );
  }
}
