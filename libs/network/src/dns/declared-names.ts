/**
 * The names that belong to each container's own stack. A container keeps a name for as long as it lives, so that it
 * does not turn to another stack's `db` when its own is removed, as during `docker stack rm`.
 */
const containersMax = 10_000;
/** `docker stack deploy` creates one service after another, so a stack that gained a name this recently may gain more. */
const formingMs = 3_000;
/** Only a container that joined this recently can be ahead of its stack. */
const youngMs = 30_000;

interface Member {
  stack: string;
  /** The names that the stack has given up since the container joined. */
  dropped: readonly string[];
  joinedAtMs: number;
}

export class DeclaredNames {
  #byStack: ReadonlyMap<string, readonly string[]> = new Map();
  readonly #containers = new Map<string, Member>();
  readonly #changedAtMs = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** `isNew` is false for a container that already runs. Those that joined least recently are forgotten first. */
  join(containerId: string, stack: string, isNew: boolean): void {
    const known = this.#containers.get(containerId);
    this.#containers.delete(containerId);
    this.#containers.set(
      containerId,
      known ?? { stack, dropped: [], joinedAtMs: isNew ? this.#nowMs() : -Infinity },
    );
    if (this.#containers.size > containersMax) this.#containers.delete(this.#containers.keys().next().value!);
  }

  follow(byStack: ReadonlyMap<string, { names: readonly string[] }>): void {
    const before = this.#byStack;
    this.#byStack = new Map(Array.from(byStack, ([stack, { names }]) => [stack, names]));
    for (const stack of before.keys()) if (!byStack.has(stack)) this.#changedAtMs.delete(stack);
    for (const [stack, names] of this.#byStack)
      if (names.length > (before.get(stack)?.length ?? 0)) this.#changedAtMs.set(stack, this.#nowMs());
    for (const container of this.#containers.values()) {
      const [was, is] = [before.get(container.stack), this.#byStack.get(container.stack)];
      if (was === undefined || was === is) continue;
      container.dropped = [...new Set([...container.dropped, ...was.filter((name) => !is?.includes(name))])];
    }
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
    return container.dropped.includes(name) || (this.#byStack.get(container.stack)?.includes(name) ?? false);
  }
}
