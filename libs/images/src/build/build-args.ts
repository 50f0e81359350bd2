/** `--build-arg` and ARG: scope and values of build arguments. */
import { platformText, type Platform } from '../content/platform.js';

/** Arguments that need no ARG and are no part of a step's cache key. */
const predefined = new Set(
  ['HTTP_PROXY', 'HTTPS_PROXY', 'FTP_PROXY', 'NO_PROXY', 'ALL_PROXY'].flatMap((name) => [
    name,
    name.toLowerCase(),
  ]),
);

/**
 * The values from the command line. Null means that the value was to come from the client's environment, where it was
 * unset.
 */
export type GivenArgs = Readonly<Record<string, string | null>>;

/** `TARGETPLATFORM=linux/arm64`, `BUILDARCH=amd64` and the like. */
export function platformArgs(target: Platform, host: Platform): Map<string, string> {
  const of = (prefix: string, platform: Platform): [string, string][] => [
    [`${prefix}PLATFORM`, platformText(platform)],
    [`${prefix}OS`, platform.os],
    [`${prefix}ARCH`, platform.architecture],
    [`${prefix}VARIANT`, platform.variant ?? ''],
  ];
  return new Map([...of('TARGET', target), ...of('BUILD', host)]);
}

export class BuildArgs {
  readonly #allowed = new Map<string, string | undefined>();
  /** Arguments that override an environment variable of the same name. */
  readonly #overEnv = new Set<string>();
  readonly #given: GivenArgs;
  readonly #global: Map<string, string | undefined>;
  readonly #used: Set<string>;

  constructor(given: GivenArgs, global: Map<string, string | undefined>, used: Set<string>) {
    this.#given = given;
    this.#global = global;
    this.#used = used;
  }

  /** `known` holds built-in arguments such as TARGETPLATFORM. A stage sees them only after declaring them with ARG. */
  static forFile(given: GivenArgs, known: ReadonlyMap<string, string> = new Map()): BuildArgs {
    return new BuildArgs(given, new Map(known), new Set());
  }

  /** Declares an ARG that precedes the first FROM. */
  addGlobal(name: string, value: string | undefined): void {
    this.#used.add(name);
    this.#global.set(name, value);
  }

  /** Returns the variables available in FROM lines. */
  globalVariables(): Map<string, string> {
    const variables = new Map<string, string>();
    for (const [name, value] of this.#global) {
      const worth = this.#givenValue(name) ?? value;
      if (worth !== undefined) variables.set(name, worth);
    }
    return variables;
  }

  /** Returns the scope of a new stage, which inherits arguments only from `base`, the stage that it is built on. */
  forStage(base?: BuildArgs): BuildArgs {
    const args = new BuildArgs(this.#given, this.#global, this.#used);
    if (base === undefined) return args;
    for (const [name, value] of base.#allowed) args.#allowed.set(name, value);
    for (const name of base.#overEnv) args.#overEnv.add(name);
    return args;
  }

  /**
   * Declares an ARG in the stage. Without a value, it takes the global ARG's. With `overEnv`, it overrides an earlier
   * ENV.
   */
  add(name: string, value: string | undefined, { overEnv = false } = {}): void {
    this.#used.add(name);
    this.#allowed.set(name, value ?? this.#global.get(name));
    if (overEnv) this.#overEnv.add(name);
  }

  /** Called when an ENV of this name follows the ARG, and so takes precedence. */
  hide(name: string): void {
    this.#overEnv.delete(name);
  }

  /** Names of the stage's ARGs, in their order. */
  declared(): string[] {
    return [...this.#allowed.keys()];
  }

  isGiven(name: string): boolean {
    return this.#givenValue(name) !== undefined;
  }

  #givenValue(name: string): string | undefined {
    return Object.hasOwn(this.#given, name) ? (this.#given[name] ?? undefined) : undefined;
  }

  /**
   * Returns the arguments visible to the stage's instructions. Omits those shadowed by `env`, unless they were added
   * with `overEnv`.
   */
  variables(env: ReadonlyMap<string, string>, options: { withPredefined: boolean }): Map<string, string> {
    const variables = new Map<string, string>();
    for (const name of Object.keys(this.#given)) {
      const value = this.#givenValue(name);
      if (!predefined.has(name) || this.#allowed.has(name) || value === undefined) continue;
      this.#used.add(name);
      if (options.withPredefined) variables.set(name, value);
    }
    for (const [name, value] of this.#allowed) {
      const worth = this.#givenValue(name) ?? value;
      if (worth !== undefined) variables.set(name, worth);
    }
    for (const name of env.keys()) if (!this.#overEnv.has(name)) variables.delete(name);
    return variables;
  }

  /** Names given by `--build-arg` that no ARG declares. */
  unused(): string[] {
    return Object.keys(this.#given)
      .filter((name) => !this.#used.has(name) && !predefined.has(name))
      .sort();
  }
}
