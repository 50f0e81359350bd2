/**
 * Computes the keys of steps from their inputs, without running them. A stage that is only copied from need not run if
 * a cache has the result of the copy. Equivalent steps may get different keys, but different steps never get the same
 * key.
 */
import {
  BuildArgs,
  fixedPathOf,
  hashOfItems,
  heredocOpenedBy,
  readRunMount,
  rootedPath,
  selectItems,
  substitute,
  type Stage,
  type StageInstruction,
} from '#libs/images';
import { EnxameError, type Digest } from '#libs/model';
import type { BaseImages } from './base-images.js';
import type { BuildContext } from './build-client.js';
import type { BuildRequest } from './build-request.js';
import { isUrl } from './download.js';
import { gitPlaceOf } from './repository.js';
import { stepKey } from './step-cache.js';

export interface StepPlanParts {
  stages: readonly Stage[];
  escape: string;
  args: BuildArgs;
  request: BuildRequest;
  context: BuildContext;
  bases: Pick<BaseImages, 'given' | 'givenFolder' | 'find'>;
}

/** Thrown if a step's inputs cannot be known without running it. */
class Unplanned extends Error {}

export class StepPlans {
  readonly #parts: StepPlanParts;
  readonly #stages = new Map<number, Promise<Digest>>();

  constructor(parts: StepPlanParts) {
    this.#parts = parts;
  }

  /**
   * Returns the key of a `COPY --from` step that follows the key `before`. Undefined if the step cannot be planned and
   * must run.
   */
  async keyOf(
    instruction: StageInstruction,
    { stage, before, known }: { stage: number; before: Digest; known: unknown },
  ): Promise<Digest | undefined> {
    if (instruction.kind !== 'COPY' || instruction.from === undefined) return undefined;
    try {
      return stepKey('planned', before, JSON.stringify(known), await this.#instruction(instruction, stage));
    } catch (error) {
      // Errors in the step are reported when it runs.
      if (error instanceof Unplanned || error instanceof EnxameError) return undefined;
      throw error;
    }
  }

  #stage(place: number): Promise<Digest> {
    const planned = this.#stages.get(place) ?? this.#planStage(place);
    this.#stages.set(place, planned);
    return planned;
  }

  async #planStage(place: number): Promise<Digest> {
    const { stages, args, request, escape } = this.#parts;
    const { from, instructions } = stages[place]!;
    if (request.noCacheStages.includes(from.stageName ?? '')) throw new Unplanned();
    const variables = args.globalVariables();
    const platform = from.platform && substitute(from.platform, variables, escape);
    const given = Object.entries(request.buildArgs).filter(([name]) => !/_proxy$/i.test(name));
    const parts = [
      await this.#named(substitute(from.image, variables, escape), place, platform),
      JSON.stringify([[...variables].sort(), given.sort(), request.hostConfig]),
    ];
    for (const instruction of instructions) parts.push(await this.#instruction(instruction, place));
    return stepKey(...parts);
  }

  /** Returns the key of a named context, an earlier stage or an image. */
  async #named(name: string, place: number, platform?: string): Promise<string> {
    const { stages, bases } = this.#parts;
    const word = name.toLowerCase();
    const before = stages.slice(0, place);
    const named = before.findLastIndex(({ from }) => from.stageName === word);
    const found = named === -1 && /^\d{1,6}$/.test(name) ? Number(name) : named;
    for (const each of new Set([name, before[found]?.from.stageName ?? name])) {
      if ((await bases.givenFolder(each)) !== undefined) throw new Unplanned();
      const given = await bases.given(each, platform);
      if (given !== undefined) return given.image?.id ?? 'scratch';
    }
    if (before[found] !== undefined) return this.#stage(found);
    const image = await bases.find(name, platform);
    // ONBUILD triggers may refer to other stages.
    if ((image?.config.OnBuild ?? []).length > 0) throw new Unplanned();
    return image?.id ?? 'scratch';
  }

  async #instruction(instruction: StageInstruction, place: number): Promise<string> {
    const { line: _line, ...rest } = instruction;
    const parts = [JSON.stringify(rest)];
    if (instruction.kind === 'COPY' || instruction.kind === 'ADD') {
      const { from, sources } = instruction;
      if (from !== undefined) parts.push(await this.#named(this.#plain(from), place));
      else for (const source of sources) parts.push(await this.#files(source, instruction.kind));
    }
    if (instruction.kind === 'RUN')
      for (const text of instruction.mounts) {
        const mount = readRunMount(this.#plain(text));
        if (mount.type !== 'bind' && mount.type !== 'cache') continue;
        if (mount.from !== undefined) parts.push(await this.#named(mount.from, place));
        else if (mount.type === 'bind') parts.push(await this.#files(mount.source, 'RUN'));
      }
    return stepKey(...parts);
  }

  /** Throws `Unplanned` if the text has variables, because their values are known only when the step runs. */
  #plain(text: string): string {
    if (text.includes('$')) throw new Unplanned();
    return substitute(text, new Map(), this.#parts.escape);
  }

  /**
   * Hashes the source files in the context. If the path has a variable, hashes every file that the path could match.
   */
  async #files(source: string, verb: string): Promise<string> {
    if (heredocOpenedBy(source) !== undefined) return '';
    if (verb === 'ADD' && (isUrl(source) || gitPlaceOf(source) !== undefined || source.startsWith('$')))
      throw new Unplanned();
    const [fixed = ''] = source.split('$');
    const path = fixed === source ? this.#plain(source) : fixedPathOf(`${fixed}*`);
    const inside = `/${rootedPath(path)}`;
    return hashOfItems(selectItems(await this.#parts.context.holding(inside), verb, inside));
  }
}
