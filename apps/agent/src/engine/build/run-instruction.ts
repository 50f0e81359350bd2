/** Prepares a RUN instruction: its command, its cache key and the function that creates its layer. */
import { argvOfCommand, heredocOpenedBy, type Instruction, type StoredLayer } from '#libs/images';
import { EnxameError, invalidArgument, type BuildConfinement, type ImageId } from '#libs/model';
import type { BuildOutput } from './build-output.js';
import type { BuildRequest } from './build-request.js';
import { variablesIn, type StageState } from './build-state.js';
import type { BuildDependencies } from './dependencies.js';
import { prepareMounts, scriptsFolder, type MountsStep } from './run-mounts.js';
import { runStep } from './run-step.js';

export interface RunInstructionStep extends Omit<MountsStep, 'mounts' | 'script'> {
  instruction: Extract<Instruction, { kind: 'RUN' }>;
  request: BuildRequest;
  output: BuildOutput;
}

export interface PreparedRun {
  /** Entry in the image's history. */
  createdBy: string;
  /** The history entry in BuildKit's format. */
  told: string;
  /** Further parts of the step's cache key. */
  key: readonly unknown[];
  layer(image: ImageId): Promise<StoredLayer>;
}

export async function prepareRun(deps: BuildDependencies, step: RunInstructionStep): Promise<PreparedRun> {
  const { instruction, state, request } = step;
  const { command, heredocs, mounts: asked, network, isInsecure = false } = instruction;
  if (request.confinement !== undefined && network === 'host')
    throw new EnxameError('forbidden', 'RUN --network=host needs the admin role');
  const [document] = heredocs;
  const isScript =
    document !== undefined && command.kind === 'shell' && heredocOpenedBy(command.line.trim()) !== undefined;
  const isProgram = isScript && document.content.startsWith('#!') && request.rules.scriptsRunThemselves;
  const bodies = heredocs.map(({ name, content }) => `\n${content}${name}`).join('');
  const line = command.kind === 'shell' ? (isScript ? document.content : command.line + bodies) : '';
  const written = argvOfCommand(command.kind === 'shell' ? { kind: 'shell', line } : command, state.config);
  if (written.length === 0 && !request.rules.emptyRunIsTheImages)
    throw invalidArgument('RUN requires at least one argument');
  const argv = isProgram ? [`${scriptsFolder}/${document.name}`] : written;
  const env = argumentsOf(state, true);
  const shown = argumentsOf(state, false);
  const cacheOwner = request.confinement && cacheOwnerOf(request.confinement);
  const mounts = await prepareMounts(deps, {
    ...step,
    mounts: asked,
    cacheOwner,
    ...(isProgram ? { script: document } : {}),
  });
  const count = shown.length + mounts.contents.length;
  const before = count > 0 ? [`|${count}`, ...shown, ...mounts.contents] : [];
  if (isInsecure && request.allowsInsecure !== true)
    throw new EnxameError(
      'forbidden',
      'security.insecure is not allowed: use docker buildx build --allow security.insecure',
    );
  const hostConfig: Record<string, unknown> = {
    ...request.hostConfig,
    ...(network === undefined || network === 'default' ? {} : { NetworkMode: network }),
    ...(isInsecure ? { Privileged: true } : {}),
  };
  return {
    createdBy: [...before, ...argv].join(' '),
    told: `RUN ${[...declaredIn(state), ...written].join(' ')}`,
    key: [
      command.kind,
      argv,
      hostConfig['NetworkMode'] ?? '',
      ...(isInsecure ? ['insecure'] : []),
      ...asked,
      ...(cacheOwner === undefined ? [] : [{ cacheOwner }]),
    ],
    async layer(image) {
      const opened = await mounts.open();
      try {
        const variables = [...env, ...opened.env];
        return await runStep(deps, { ...step, image, argv, env: variables, hostConfig, mounts: opened });
      } finally {
        opened.close();
      }
    },
  };
}

/**
 * Returns the cache owner for a build with an API token. Only the owner may reuse its cached steps, because proxy
 * arguments and `--add-host` let it control what they download. The value includes the token's stacks, because a
 * removed token's name can be given to another stack's token.
 */
function cacheOwnerOf({ token, scope }: BuildConfinement): string {
  return [token, ...(scope?.own ?? [])].join(' ');
}

/** Formats the stage's ARGs as BuildKit does in an image's history: `|2 a=1 b=`. */
function declaredIn(state: StageState): string[] {
  const variables = variablesIn(state);
  const names = state.args.declared();
  return names.length === 0
    ? []
    : [`|${names.length}`, ...names.map((name) => `${name}=${variables.get(name) ?? ''}`)];
}

/**
 * Returns `name=value` for each build argument that a command sees. Predefined arguments, which need no ARG, are left
 * out of the history.
 */
function argumentsOf(state: StageState, withPredefined: boolean): string[] {
  const env = new Map((state.config.Env ?? []).map((line) => [line.slice(0, line.indexOf('=')), '']));
  return [...state.args.variables(env, { withPredefined })].map(([name, value]) => `${name}=${value}`).sort();
}
