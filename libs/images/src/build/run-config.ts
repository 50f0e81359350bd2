/**
 * Applies instructions that change no file (ENV, CMD, EXPOSE, ...) to an image's configuration: those of a Dockerfile, of
 * `docker commit --change` and of `docker import --change`.
 */
import { invalidArgument } from '#libs/model';
import { constants } from 'node:os';
import type { ImageRunConfig } from '../contract.js';
import type { CommandForm, HealthcheckFlags } from './dockerfile/instructions.js';
import { parseDockerfile, type StageInstruction } from './dockerfile/stages.js';
import { substitute, substituteWords, type Variables } from './dockerfile/substitution.js';
import { rootedPath } from './source/path-walk.js';

const fileKinds = ['RUN', 'COPY', 'ADD', 'ARG', 'MAINTAINER'] as const;
export type ConfigInstruction = Exclude<StageInstruction, { kind: (typeof fileKinds)[number] }>;

export interface ConfigChange {
  config: ImageRunConfig;
  /** The text for the image's history, such as `ENV a=b`. */
  comment: string;
  /** BuildKit's version of that text, if it differs. */
  told?: string;
}

export const defaultShell: readonly string[] = ['/bin/sh', '-c'];
const windowsShell: readonly string[] = ['cmd', '/S', '/C'];
/** Matches real-time signals such as SIGRTMIN+3, which are not in the system's list of signal names. */
const realTimeSignal = /^SIGRT(?:MIN(?:\+\d{1,2})?|MAX(?:-\d{1,2})?)$/;
const signalNumberMax = 64;

export function isConfigInstruction(instruction: StageInstruction): instruction is ConfigInstruction {
  return !(fileKinds as readonly string[]).includes(instruction.kind);
}

export function shellOf(config: ImageRunConfig, os = 'linux'): readonly string[] {
  if (config.Shell?.length) return config.Shell;
  return os === 'windows' ? windowsShell : defaultShell;
}

/**
 * An empty CMD or ENTRYPOINT clears the base image's value. In BuildKit only `[]` does so, and a missing argument is an
 * empty shell command.
 */
function programOf(
  name: 'Cmd' | 'Entrypoint',
  command: CommandForm,
  { config, emptyIsALine, os }: { config: ImageRunConfig; emptyIsALine: boolean; os: string | undefined },
): { shown: string[]; given: Pick<ImageRunConfig, 'Cmd' | 'Entrypoint'> } {
  const isEmptyLine = command.kind === 'shell' && command.line === '';
  const shown = isEmptyLine && !emptyIsALine ? [] : argvOfCommand(command, config, os);
  return { shown, given: emptyIsALine && shown.length === 0 ? {} : { [name]: shown } };
}

export function argvOfCommand(command: CommandForm, config: ImageRunConfig, os?: string): string[] {
  return command.kind === 'exec' ? command.words : [...shellOf(config, os), command.line];
}

/** Pure: `config` stays as it is. `commandSet` says whether this stage has had its own CMD. */
export function applyConfig(
  config: ImageRunConfig,
  instruction: ConfigInstruction,
  options: {
    variables: Variables;
    escape: string;
    commandSet: boolean;
    emptyIsALine?: boolean;
    /** The image's operating system. */
    os?: string;
  },
): ConfigChange {
  const { variables, escape, emptyIsALine = false, os } = options;
  const expand = (text: string): string => substitute(text, variables, escape);
  switch (instruction.kind) {
    case 'ENV': {
      const pairs = instruction.pairs.map(({ name, value }) => `${expand(name)}=${expand(value)}`);
      return { config: { ...config, Env: withEnv(config.Env, pairs) }, comment: `ENV ${pairs.join(' ')}` };
    }
    case 'LABEL': {
      const pairs = instruction.pairs.map(({ name, value }) => [expand(name), expand(value)] as const);
      return {
        config: { ...config, Labels: sorted({ ...config.Labels, ...Object.fromEntries(pairs) }) },
        comment: `LABEL ${pairs.map(([name, value]) => `${name}=${value}`).join(' ')}`,
      };
    }
    case 'CMD': {
      const { Cmd: _before, ...rest } = config;
      const { shown, given } = programOf('Cmd', instruction.command, { config, emptyIsALine, os });
      return { config: { ...rest, ...given }, comment: `CMD ${quotedList(shown)}` };
    }
    case 'ENTRYPOINT': {
      const { shown, given } = programOf('Entrypoint', instruction.command, { config, emptyIsALine, os });
      const { Cmd, Entrypoint: _before, ...rest } = config;
      // The base image's CMD was meant for its ENTRYPOINT, so a new ENTRYPOINT drops it.
      const kept = options.commandSet && Cmd !== undefined ? { Cmd } : {};
      return { config: { ...rest, ...kept, ...given }, comment: `ENTRYPOINT ${quotedList(shown)}` };
    }
    case 'EXPOSE': {
      const words = instruction.words.flatMap((word) => substituteWords(word, variables, escape));
      const ports = words.flatMap(portsOf).map((port) => [port, {}] as const);
      return {
        config: { ...config, ExposedPorts: sorted({ ...config.ExposedPorts, ...Object.fromEntries(ports) }) },
        // Sorted, because builds look up cached steps by this text.
        comment: `EXPOSE ${words.sort().join(' ')}`,
        told: `EXPOSE [${words.flatMap(portsOf).join(' ')}]`,
      };
    }
    case 'VOLUME': {
      const paths = instruction.words.map(expand);
      if (paths.includes('')) throw invalidArgument('VOLUME specified can not be an empty string');
      const Volumes = sorted({ ...config.Volumes, ...Object.fromEntries(paths.map((path) => [path, {}])) });
      return { config: { ...config, Volumes }, comment: `VOLUME [${paths.join(' ')}]` };
    }
    case 'USER': {
      const User = expand(instruction.argument);
      return { config: { ...config, User }, comment: `USER ${User}` };
    }
    case 'WORKDIR': {
      const WorkingDir = workdirOf(config.WorkingDir, expand(instruction.argument));
      return { config: { ...config, WorkingDir }, comment: `WORKDIR ${WorkingDir}` };
    }
    case 'STOPSIGNAL': {
      const StopSignal = expand(instruction.argument);
      checkSignal(StopSignal);
      return { config: { ...config, StopSignal }, comment: `STOPSIGNAL ${StopSignal}` };
    }
    case 'SHELL':
      return {
        config: { ...config, Shell: instruction.words },
        comment: `SHELL [${instruction.words.join(' ')}]`,
      };
    case 'HEALTHCHECK': {
      const Healthcheck = healthcheckOf(instruction.command, instruction.flags);
      return {
        config: { ...config, Healthcheck },
        comment: `HEALTHCHECK ${healthcheckText(Healthcheck)}`,
        told: `HEALTHCHECK ${healthcheckFields(Healthcheck)}`,
      };
    }
    case 'ONBUILD':
      return {
        config: { ...config, OnBuild: [...(config.OnBuild ?? []), instruction.trigger] },
        comment: `ONBUILD ${instruction.trigger}`,
      };
  }
}

/**
 * Sorts by key, so that equal configurations serialize to the same bytes. Builds look up cached steps by those bytes.
 */
function sorted<T>(map: Record<string, T>): Record<string, T> {
  return Object.fromEntries(Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Applies the `--change` instructions of `commit` and `import`. Throws for an instruction that is not allowed as a
 * change.
 */
export function applyChanges(config: ImageRunConfig, changes: readonly string[]): ImageRunConfig {
  let changed = config;
  let commandSet = false;
  for (const change of changes) {
    const { stages, escape } = parseDockerfile(`FROM scratch\n${change}`);
    for (const instruction of stages.flatMap((stage) => stage.instructions)) {
      if (!isConfigInstruction(instruction)) {
        throw invalidArgument(`${instruction.kind.toLowerCase()} is not a valid change command`);
      }
      const variables = variablesOf(changed.Env);
      changed = applyConfig(changed, instruction, { variables, escape, commandSet }).config;
      if (instruction.kind === 'CMD') commandSet = true;
    }
  }
  return changed;
}

export function variablesOf(env: readonly string[] | undefined): Map<string, string> {
  return new Map(
    (env ?? []).map((line) => {
      const equals = line.indexOf('=');
      return equals < 0 ? [line, ''] : [line.slice(0, equals), line.slice(equals + 1)];
    }),
  );
}

/** Sets variables. An existing variable keeps its position. */
export function withEnv(env: readonly string[] | undefined, pairs: readonly string[]): string[] {
  const result = [...(env ?? [])];
  for (const pair of pairs) {
    const start = pair.slice(0, pair.indexOf('=') + 1);
    const at = result.findIndex((line) => line.startsWith(start));
    if (at < 0) result.push(pair);
    else result[at] = pair;
  }
  return result;
}

/** A relative `next` is resolved against `current`. */
export function workdirOf(current: string | undefined, next: string): string {
  return `/${rootedPath(next.startsWith('/') ? next : `${current || '/'}/${next}`)}`;
}

/**
 * Parses `80`, `53/udp` or `8000-8010`. A host part, as in `docker run -p`, is meaningless for an image and is ignored.
 */
function portsOf(word: string): string[] {
  const match = /^(?:[\da-f.:[\]-]*:)?(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp|sctp|))?$/i.exec(word);
  const first = Number(match?.[1]);
  const last = Number(match?.[2] ?? match?.[1]);
  if (match === null || last > 65_535 || last < first) {
    throw invalidArgument(`invalid containerPort: ${word}`);
  }
  const protocol = (match[3] || 'tcp').toLowerCase();
  return Array.from({ length: last - first + 1 }, (_none, i) => `${first + i}/${protocol}`);
}

function checkSignal(signal: string): void {
  const isNumber = /^\d+$/.test(signal);
  const fits = isNumber
    ? Number(signal) > 0 && Number(signal) <= signalNumberMax
    : isSignalName(signal.toUpperCase());
  if (!fits) throw invalidArgument(`invalid signal: ${signal}`);
}

function isSignalName(text: string): boolean {
  const name = text.startsWith('SIG') ? text : `SIG${text}`;
  return name in constants.signals || realTimeSignal.test(name);
}

const durationUnits: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
};

/** Parses a Go duration such as `1m30s` into nanoseconds. */
function durationOf(text: string | undefined, flag: string): number {
  if (text === undefined || text === '') return 0;
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ns|us|\u00b5s|ms|s|m|h)/g)];
  const isWhole = parts.length > 0 && parts.map(([part]) => part).join('') === text;
  const why = /^\d+(?:\.\d+)?$/.test(text) ? 'missing unit in' : 'invalid';
  if (!isWhole && text !== '0') throw invalidArgument(`time: ${why} duration "${text}"`);
  const nanoseconds = parts.reduce(
    (sum, [, count, unit]) => sum + Number(count) * (durationUnits[unit ?? ''] ?? 0),
    0,
  );
  if (nanoseconds !== 0 && nanoseconds < 1e6) {
    throw invalidArgument(`Interval "${flag}" cannot be less than 1ms`);
  }
  return nanoseconds;
}

function healthcheckOf(
  command: CommandForm | 'NONE',
  flags: HealthcheckFlags,
): NonNullable<ImageRunConfig['Healthcheck']> {
  if (command === 'NONE') return { Test: ['NONE'] };
  const retries = flags.retries ?? '';
  if (!/^\d{0,9}$/.test(retries))
    throw invalidArgument(`invalid --retries: "${retries}" is not a whole number`);
  const values = {
    Interval: durationOf(flags.interval, 'interval'),
    Timeout: durationOf(flags.timeout, 'timeout'),
    StartPeriod: durationOf(flags.startPeriod, 'start-period'),
    StartInterval: durationOf(flags.startInterval, 'start-interval'),
    Retries: Number(retries),
  };
  const given = Object.fromEntries(Object.entries(values).filter(([, value]) => value !== 0));
  const Test = command.kind === 'exec' ? ['CMD', ...command.words] : ['CMD-SHELL', command.line];
  return { Test, ...given };
}

/** Formats the health check as Go prints the struct, which is what Docker's histories show. */
function healthcheckText(check: NonNullable<ImageRunConfig['Healthcheck']>): string {
  const seconds = (nanoseconds = 0): string => `"${goDuration(nanoseconds)}"`;
  const { Test = [], Interval, Timeout, StartPeriod, StartInterval, Retries = 0 } = check;
  const times = [Interval, Timeout, StartPeriod, StartInterval].map(seconds).join(' ');
  return `&{${quotedList(Test)} ${times} '\\x${Retries.toString(16).padStart(2, '0')}'}`;
}

/** Formats the health check as Go prints the struct with field names. */
function healthcheckFields(check: NonNullable<ImageRunConfig['Healthcheck']>): string {
  const { Test = [], Interval, Timeout, StartPeriod, StartInterval, Retries = 0 } = check;
  const times = Object.entries({ Interval, Timeout, StartPeriod, StartInterval });
  const fields = times.map(([name, nanoseconds]) => `${name}:${goDuration(nanoseconds ?? 0)}`);
  return `{Test:[${Test.join(' ')}] ${fields.join(' ')} Retries:${Retries}}`;
}

function goDuration(nanoseconds: number): string {
  if (nanoseconds === 0) return '0s';
  if (nanoseconds < 1e9) return `${nanoseconds / 1e6}ms`;
  const hours = Math.floor(nanoseconds / 3600e9);
  const minutes = Math.floor((nanoseconds % 3600e9) / 60e9);
  const seconds = (nanoseconds % 60e9) / 1e9;
  return `${hours > 0 ? `${hours}h` : ''}${hours > 0 || minutes > 0 ? `${minutes}m` : ''}${seconds}s`;
}

/** Go's `%q` of a list. */
export function quotedList(words: readonly string[]): string {
  return `[${words.map((word) => JSON.stringify(word)).join(' ')}]`;
}
