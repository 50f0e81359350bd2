/** A build from context to image, step by step, with the messages of Docker's classic builder. */
import {
  applyConfig,
  BuildArgs,
  folderLayer,
  hostPlatform,
  isConfigInstruction,
  platformArgs,
  readTrigger,
  stagesNamedBy,
  substitute,
  type Stage,
  type StageInstruction,
  type StoredLayer,
} from '#libs/images';
import { EnxameError, invalidArgument, type Digest, type ImageId } from '#libs/model';
import { BaseImages } from './base-images.js';
import type { BuildContext } from './build-client.js';
import type { BuildPlan } from './build-plan.js';
import type { BuildRequest } from './build-request.js';
import { classicRules } from './build-rules.js';
import { beginStage, buildKey, noOperation, variablesIn, type StageState } from './build-state.js';
import { describeCopy, prepareCopy, type CopyStep } from './copy-step.js';
import type { BuildDependencies } from './dependencies.js';
import { ownerOf } from './ownership.js';
import { prepareRun } from './run-instruction.js';
import type { SourceStep } from './cache-sources.js';
import { StepCache, stepKey } from './step-cache.js';
import { StepPlans } from './step-plans.js';
import type { BuildParts } from './build-parts.js';
import type { FileStep } from './file-step.js';

/** https://reproducible-builds.org/specs/source-date-epoch */
function epochIn({ buildArgs }: BuildRequest): string | undefined {
  const epoch = buildArgs['SOURCE_DATE_EPOCH'] ?? '';
  return /^\d{1,11}$/.test(epoch) ? epoch : undefined;
}

interface BuiltStage {
  name?: string;
  /** Undefined if the stage has no files. */
  imageId: ImageId | undefined;
  args?: BuildArgs;
  key?: Digest;
  /** Set while the stage is deferred. It is built only if an uncached step or a base image's trigger needs it. */
  left?: Stage;
}

/** A step that may be found in a cache without building the stages that it copies from. */
interface PlannedStep {
  key: Digest | undefined;
  source?: SourceStep;
}

export class Build {
  readonly #deps: BuildDependencies;
  readonly #parts: BuildParts;
  readonly #built: BuiltStage[] = [];
  readonly #args: BuildArgs;
  readonly #bases: BaseImages;
  readonly #cache: StepCache;
  /** The timestamp, in seconds since 1970, of everything that the build creates. It makes the image reproducible. */
  readonly #epoch: string | undefined;
  /** The name of the stage being built. */
  #stageName: string | undefined;
  #escape = '\\';
  /** The index of the stage being built. A stage can refer only to earlier stages. */
  #place = 0;
  #plans: StepPlans | undefined;
  /** The names of all stages in the Dockerfile. */
  #stageNames = new Set<string | undefined>();
  #step = 0;
  #steps = 0;

  constructor(deps: BuildDependencies, parts: BuildParts) {
    this.#epoch = parts.request.rules.knowsEpoch ? epochIn(parts.request) : undefined;
    const epochMs = Number(this.#epoch) * 1000;
    this.#deps = this.#epoch === undefined ? deps : { ...deps, nowMs: () => epochMs };
    this.#parts = parts;
    const host = hostPlatform();
    const platforms = platformArgs(parts.request.platform ?? host, host);
    if (parts.request.rules.argsFollowTheFile)
      platforms.set('TARGETSTAGE', parts.request.target || 'default');
    this.#args = BuildArgs.forFile(parts.request.buildArgs, platforms);
    this.#bases = new BaseImages(deps, parts);
    this.#cache = new StepCache(deps, parts, this.#bases);
  }

  async run(plan: BuildPlan): Promise<ImageId> {
    let hasFailed = true;
    this.#deps.building();
    try {
      const built = await this.#run(plan);
      hasFailed = false;
      return built;
    } finally {
      this.#deps.built(hasFailed);
    }
  }

  async #run({ dockerfile, stages, needed }: BuildPlan): Promise<ImageId> {
    const { request, output } = this.#parts;
    this.#escape = dockerfile.escape;
    this.#stageNames = new Set(dockerfile.stages.map(({ from }) => from.stageName));
    this.#steps =
      dockerfile.globalArgs.length +
      stages
        .filter((stage) => needed?.has(stage) !== false)
        .reduce((sum, { instructions }) => sum + 1 + instructions.length, 0);
    for (const instruction of dockerfile.globalArgs) {
      output.step(instruction, { number: ++this.#step, total: this.#steps });
      for (const { name, value } of instruction.args) {
        const variables = this.#args.globalVariables();
        this.#args.addGlobal(name, this.#defaultOf(name, value, variables));
      }
    }
    const { escape } = dockerfile;
    if (this.#parts.hasCaches === true)
      this.#plans = new StepPlans({
        ...this.#parts,
        stages,
        escape,
        args: this.#args,
        bases: this.#bases,
      });
    let last: ImageId | undefined;
    for (const stage of stages) {
      const name = stage.from.stageName;

      this.#place = this.#built.length;
      const isLeft = needed?.has(stage) === false || (this.#plans !== undefined && stage !== stages.at(-1));
      const built: BuiltStage = isLeft
        ? { name, imageId: undefined, left: stage }
        : { name, ...(await this.#stage(stage)) };
      last = built.imageId;
      this.#built.push(built);
      if (last !== undefined) output.progress({ aux: { ID: last } });
    }
    if (last === undefined && request.rules.emptyIsAnImage) last = await this.#nothing({});
    if (last === undefined) throw invalidArgument('No image was generated. Is your Dockerfile empty?');
    const unused = this.#args.unused();
    if (unused.length > 0) {
      output.note(`[Warning] One or more build-args [${unused.join(' ')}] were not consumed\n`);
    }
    for (const tag of request.tags) await this.#deps.images.tag(last, tag, { forDeploy: request.forDeploy });
    output.done(last, request.tags);
    return last;
  }

  /**
   * Returns the client's named context, or else an earlier stage by name or number. Builds that stage if it was
   * deferred.
   */
  async #knownImage(name: string, platform?: string): Promise<BuiltStage | undefined> {
    const given = await this.#bases.given(name, platform);
    if (given !== undefined) return { imageId: given.image?.id };
    const found = this.#stageCalled(name);
    const named = found?.name === name.toLowerCase() ? found : undefined;
    if (found?.name !== undefined && found !== named) {
      const inPlace = await this.#bases.given(found.name, platform);
      if (inPlace !== undefined) return { imageId: inPlace.image?.id };
    }
    if (found?.left !== undefined) {
      const { left } = found;
      delete found.left;
      const [current, place] = [this.#stageName, this.#place];
      this.#place = this.#built.indexOf(found);
      Object.assign(found, await this.#stage(left));
      [this.#stageName, this.#place] = [current, place];
    }
    return found;
  }

  /** Finds an earlier stage by name or number. */
  #stageCalled(name: string): BuiltStage | undefined {
    const before = this.#built.slice(0, this.#place);
    const named = before.findLast((stage) => stage.name === name.toLowerCase());
    return named ?? (/^\d{1,6}$/.test(name) ? before[Number(name)] : undefined);
  }

  /**
   * Builds the deferred stages that an instruction refers to before the instruction is reported, because steps are
   * reported one at a time.
   */
  async #buildSources(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (this.#stageCalled(name)?.left === undefined) continue;
      // Skip a stage that a client directory replaces. Only the needed files are fetched from that directory, later.
      if ((await this.#folderFrom(name)) === undefined) await this.#knownImage(name);
    }
  }

  /**
   * Expands an ARG's default. If the user gave a value, the default is not expanded, so it cannot fail on a missing
   * variable.
   */
  #defaultOf(
    name: string,
    value: string | undefined,
    variables: ReadonlyMap<string, string>,
  ): string | undefined {
    return value === undefined || this.#args.isGiven(name)
      ? value
      : substitute(value, variables, this.#escape);
  }

  async #stage({ from, instructions }: Stage): Promise<Pick<StageState, 'args' | 'key'> & BuiltStage> {
    const { request, output, work } = this.#parts;
    const escape = this.#escape;
    this.#stageName = from.stageName;
    if (!from.image.includes('$')) await this.#buildSources([from.image]);
    output.step(from, { number: ++this.#step, total: this.#steps });
    const name = substitute(from.image, this.#args.globalVariables(), escape);
    if (name === '') throw invalidArgument(`base name (${from.image}) should not be blank`);
    const platform = from.platform && substitute(from.platform, this.#args.globalVariables(), escape);
    const before = await this.#knownImage(name, platform);
    const base =
      before === undefined
        ? await this.#bases.find(name, platform)
        : before.imageId === undefined
          ? undefined
          : this.#deps.images.find(before.imageId);
    if (base !== undefined) work.hold(base.id);
    const isNew = request.noCache || request.noCacheStages.includes(from.stageName ?? '');
    const args = this.#args.forStage(request.rules.argsFollowTheFile ? before?.args : undefined);
    const key = before?.key ?? stepKey(base?.id ?? 'scratch');
    const state = beginStage(base, {
      args,
      key,
      noCache: isNew,
      os: base?.os ?? request.platform?.os ?? 'linux',
    });
    output.image(state.imageId);
    const triggers = base?.config.OnBuild ?? [];
    if (triggers.length > 0) {
      output.note(`# Executing ${triggers.length} build trigger${triggers.length > 1 ? 's' : ''}\n`);
    }
    for (const trigger of triggers) {
      const instruction = readTrigger(trigger);
      output.trigger(instruction);
      await this.#instruction(state, instruction, '\\');
    }
    for (const instruction of instructions) {
      this.#parts.signal.throwIfAborted();
      const planned = await this.#plannedStep(state, instruction);
      if (planned.source === undefined) await this.#buildSources(stagesNamedBy(instruction));
      output.step(instruction, { number: ++this.#step, total: this.#steps });
      if (planned.source === undefined) await this.#instruction(state, instruction, escape);
      else await this.#takePlanned(state, instruction as CopyStep['instruction'], planned.source);
      if (planned.key !== undefined && state.imageId !== undefined)
        this.#parts.onStep?.({ key: planned.key, before: state.key, image: state.imageId });
      output.image(state.imageId);
    }
    return { imageId: state.imageId, args: state.args, key: state.key };
  }

  async #plannedStep(state: StageState, instruction: StageInstruction): Promise<PlannedStep> {
    const { config, author, os, key: before, cacheMissed, imageId } = state;
    const known = [config, author, os, [...variablesIn(state)].sort(), this.#epoch];
    const key = await this.#plans?.keyOf(instruction, { stage: this.#place, before, known });
    if (key === undefined || cacheMissed) return { key };
    const source = await this.#cache.given(imageId, key);
    return source?.before === undefined ? { key } : { key, source };
  }

  /**
   * Applies a cached `COPY --from` step that was found by its planned key (see `StepPlans`). The build continues from
   * the step's ordinary key, which the cache stores in `source.before`.
   */
  async #takePlanned(
    state: StageState,
    instruction: CopyStep['instruction'],
    source: SourceStep,
  ): Promise<void> {
    this.#parts.output.cached();
    const variables = variablesIn(state);
    const createdBy = describeCopy(instruction, (text) => substitute(text, variables, this.#escape));
    const before = state.key;
    state.key = source.before ?? before;
    const history = { createdBy, mark: state.key, buildKey: state.key };
    state.imageId = await this.#addImage(state, history, source);
    this.#parts.onStep?.({ key: state.key, before, image: state.imageId });
  }

  async #instruction(state: StageState, instruction: StageInstruction, escape: string): Promise<void> {
    const { rules } = this.#parts.request;
    if (isConfigInstruction(instruction)) {
      const { commandSet } = state;
      const { emptyIsALine } = rules;
      const options = { variables: variablesIn(state), escape, commandSet, emptyIsALine, os: state.os };
      const { config, comment, told = comment } = applyConfig(state.config, instruction, options);
      state.config = config;
      if (instruction.kind === 'CMD') state.commandSet = true;
      if (instruction.kind === 'ENV')
        for (const { name } of instruction.pairs)
          state.args.hide(substitute(name, options.variables, escape));
      if (instruction.kind === 'VOLUME' && rules.mountsVolumes) await this.#refuseVolumeOnFile(state);
      const makes = instruction.kind === 'WORKDIR' ? () => this.#workdirLayer(state) : undefined;
      return this.#commit(state, { createdBy: noOperation(state, ` ${comment}`), told }, makes);
    }
    switch (instruction.kind) {
      case 'ARG': {
        for (const { name, value } of instruction.args) {
          state.args.add(name, this.#defaultOf(name, value, variablesIn(state)), {
            overEnv: rules.argsFollowTheFile,
          });
        }
        const words = instruction.args.map(({ name, value }) =>
          value === undefined ? name : `${name}=${value}`,
        );
        const values = variablesIn(state);
        const told = instruction.args.map(({ name }) =>
          values.has(name) ? `${name}=${values.get(name)}` : name,
        );
        return this.#commit(state, {
          createdBy: noOperation(state, ` ARG ${words.join(' ')}`),
          told: `ARG ${told.join(' ')}`,
        });
      }
      case 'MAINTAINER':
        state.author = instruction.argument;
        return this.#commit(state, {
          createdBy: noOperation(state, ` MAINTAINER ${state.author}`),
          told: `MAINTAINER ${state.author}`,
        });
      case 'COPY':
      case 'ADD': {
        const copy = await prepareCopy(this.#deps, { ...this.#fileStep(state, escape), rules, instruction });
        return this.#commit(
          state,
          { createdBy: noOperation(state, copy.comment), told: copy.told },
          () => copy.layer(state.imageId),
          copy.key,
        );
      }
      case 'RUN':
        return this.#runInstruction(state, instruction, escape);
    }
  }

  #fileStep(state: StageState, escape: string): BuildParts & FileStep {
    return {
      ...this.#parts,
      state,
      escape,
      imageFrom: (name) => this.#imageFrom(name),
      folderFrom: (name) => this.#folderFrom(name),
    };
  }

  /** Returns the client directory that has this name, or that replaces the stage with this number. */
  #folderFrom(name: string): Promise<BuildContext | undefined> {
    const stage = /^\d{1,6}$/.test(name) ? this.#built.slice(0, this.#place)[Number(name)] : undefined;
    return this.#bases.givenFolder(stage?.name ?? name);
  }

  /** Resolves `COPY --from` to an earlier stage or to any image. */
  async #imageFrom(name: string): Promise<ImageId | undefined> {
    const { rules } = this.#parts.request;
    const stage = await this.#knownImage(name);
    if (stage !== undefined) return stage.imageId;
    if (rules.copiesFreely && name.toLowerCase() === this.#stageName)
      throw invalidArgument(`circular dependency detected on stage: ${name}`);
    if (rules.copiesFreely && this.#stageNames.has(name.toLowerCase()))
      throw invalidArgument(
        `cannot copy from stage "${name}", it needs to be defined before current stage "${this.#stageName ?? `stage-${this.#place}`}"`,
      );
    if (name === String(this.#place)) {
      throw invalidArgument(`invalid from flag value ${name}: refers to current build stage`);
    }
    if (rules.copiesFreely && /^\d+$/.test(name)) throw invalidArgument(`invalid stage index ${name}`);
    const image = await this.#bases.find(name, undefined).catch((error: unknown) => {
      if (this.#parts.signal.aborted || !(error instanceof EnxameError)) throw error;
      throw new EnxameError(error.code, `invalid from flag value ${name}: ${error.message}`, {
        cause: error.cause,
      });
    });
    if (image !== undefined) this.#parts.work.hold(image.id);
    return image?.id;
  }

  async #refuseVolumeOnFile({ imageId, config }: StageState): Promise<void> {
    const layers = imageId === undefined ? [] : await this.#deps.images.rootLayers(imageId);
    for (const volume of Object.keys(config.Volumes ?? {})) {
      const { path, existing } = await this.#parts.work.lookUp(layers, volume);
      const place = existing.find((there) => there.path === path);
      if (place === undefined || place.type === 'folder') continue;
      throw invalidArgument(`cannot mount volume over existing file, file exists ${volume}`);
    }
  }

  async #workdirLayer(state: StageState): Promise<StoredLayer | undefined> {
    const { work } = this.#parts;
    const layers = state.imageId === undefined ? [] : await this.#deps.images.rootLayers(state.imageId);
    const target = await work.lookUp(layers, state.config.WorkingDir ?? '/');
    const user = this.#parts.request.rules.workdirOfUser ? (state.config.User ?? '') : '';
    const owner = user === '' ? undefined : await ownerOf(work, layers, user, this.#parts.request.rules);
    const nowSeconds = Math.floor(this.#deps.nowMs() / 1000);
    const tar = folderLayer(target, { nowSeconds, ...(owner === undefined ? {} : { owner }) });
    return tar && work.addLayer(tar, 'the working directory');
  }

  async #runInstruction(
    state: StageState,
    instruction: Extract<StageInstruction, { kind: 'RUN' }>,
    escape: string,
  ): Promise<void> {
    const run = await prepareRun(this.#deps, { ...this.#fileStep(state, escape), instruction });
    const layer = async (): Promise<StoredLayer> =>
      run.layer(state.imageId ?? (await this.#nothing(state.config)));
    const told = `${run.told} # buildkit`;
    await this.#commit(state, { createdBy: run.createdBy, told }, layer, run.key);
  }

  /** Creates an empty image from which a container can be created. */
  async #nothing(config: StageState['config']): Promise<ImageId> {
    return this.#parts.work.addImage({ config, createdAtMs: this.#deps.nowMs(), createdBy: '' });
  }

  /** Takes the step from the cache or creates its layer, then advances the stage's state. */
  async #commit(
    state: StageState,
    /** `createdBy` identifies the step. `told` is the history text in BuildKit's format. */
    { createdBy, told }: { createdBy: string; told: string },
    layer?: () => Promise<StoredLayer | undefined>,
    more: readonly unknown[] = [],
  ): Promise<void> {
    const { work, output, request } = this.#parts;
    const { config, author, imageId: parent } = state;
    const { architecture, os } = parent === undefined ? (request.platform ?? {}) : {};
    const byRules = request.rules === classicRules ? [] : ['buildkit'];
    const buildKeyOfStep = buildKey(createdBy, config, [
      ...more,
      author,
      architecture,
      ...(os === undefined || os === 'linux' ? [] : [os]),
      ...byRules,
      ...(this.#epoch === undefined ? [] : [this.#epoch]),
    ]);
    const before = state.key;
    state.key = stepKey(before, buildKeyOfStep);
    const done = (image: ImageId): void => {
      state.imageId = image;
      this.#parts.onStep?.({ key: state.key, before, image });
    };
    const present = state.cacheMissed ? undefined : this.#cache.present(parent, buildKeyOfStep);
    if (present !== undefined) {
      work.hold(present);
      output.cached();
      return done(present);
    }
    const history = request.rules === classicRules ? { createdBy } : { createdBy: told, mark: state.key };
    const comment = this.#comment();
    const source = state.cacheMissed
      ? undefined
      : await this.#cache.elsewhere(parent, state.key, { ...history, createdBy, comment });
    if (source !== undefined) output.cached();
    const made = source === undefined ? await layer?.() : source.layer;
    // A step that changes no files is as fast to redo as to look up, so it does not count as a miss.
    state.cacheMissed ||= source === undefined && layer !== undefined;
    const createdAtMs = source?.createdAtMs ?? this.#deps.nowMs();
    done(await this.#addImage(state, { ...history, buildKey: buildKeyOfStep }, { layer: made, createdAtMs }));
  }

  /** Returns the history comment that stops a build from reusing images built under the other builder's rules. */
  #comment(): string {
    return this.#parts.request.rules === classicRules ? '' : 'buildkit.dockerfile.v0';
  }

  #addImage(
    { config, author, imageId: parent }: StageState,
    history: { createdBy: string; mark?: string; buildKey: string },
    { layer, createdAtMs }: Pick<SourceStep, 'layer' | 'createdAtMs'>,
  ): Promise<ImageId> {
    const { work, request } = this.#parts;
    // A step with a parent image inherits the parent's platform.
    const { architecture, os, variant } = parent === undefined ? (request.platform ?? {}) : {};
    return work.addImage({
      ...(parent === undefined ? {} : { parent }),
      config,
      author,
      ...history,
      comment: this.#comment(),
      ...(architecture === undefined ? {} : { architecture }),
      ...(os === undefined ? {} : { os }),
      ...(variant === undefined ? {} : { variant }),
      createdAtMs,
      ...(layer === undefined ? {} : { layer }),
    });
  }
}
