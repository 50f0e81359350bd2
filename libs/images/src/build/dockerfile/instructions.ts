/** Parses logical lines into instructions. Words stay as written: variables are replaced when a step is run. */
import { EnxameError, suggestion } from '#libs/model';
import { DockerfileError } from './dockerfile-error.js';
import { flagsOf, readFlags, refuseFlags, type FlagKind } from './flags.js';
import type { Heredoc, LogicalLine } from './lines.js';
import { readRunMount } from './run-mount.js';
import { splitWords } from './words.js';

export interface NameValue {
  name: string;
  value: string;
}

/** A command as a list of words, or as one line for the shell. */
export type CommandForm = { kind: 'exec'; words: string[] } | { kind: 'shell'; line: string };

export interface CopyInstruction {
  sources: string[];
  destination: string;
  /** A stage name, stage number or image. If absent, the build context. */
  from?: string;
  chown?: string;
  chmod?: string;
  /** `ADD` of a URL: the digest that its content must have. */
  checksum?: string;
  /** For `ADD` of a Git repository: also copy its `.git` directory. */
  keepGitDir: boolean;
  /**
   * For `ADD`: whether to unpack an archive. By default, archives from the context are unpacked and downloads are not.
   */
  unpack?: boolean;
  /** `COPY --parents`. */
  parents: boolean;
  /** `--link`: the layer is independent, so symbolic links in the image below are not followed. */
  link: boolean;
  /** Patterns of `--exclude`, as in an ignore file. */
  excludes: string[];
  heredocs: Heredoc[];
}

export interface RunInstruction {
  kind: 'RUN';
  command: CommandForm;
  /** Values of `--mount`. */
  mounts: string[];
  network?: 'default' | 'none' | 'host';
  /** `--security=insecure`: run in a privileged container. */
  isInsecure?: true;
  heredocs: Heredoc[];
}

export interface HealthcheckFlags {
  interval?: string;
  timeout?: string;
  startPeriod?: string;
  startInterval?: string;
  retries?: string;
}

export type InstructionBody =
  | { kind: 'FROM'; image: string; stageName?: string; platform?: string }
  | { kind: 'ARG'; args: { name: string; value?: string }[] }
  | { kind: 'ENV' | 'LABEL'; pairs: NameValue[] }
  | RunInstruction
  | { kind: 'CMD' | 'ENTRYPOINT'; command: CommandForm }
  | ({ kind: 'COPY' | 'ADD' } & CopyInstruction)
  | { kind: 'EXPOSE' | 'VOLUME'; words: string[] }
  | { kind: 'USER' | 'WORKDIR' | 'STOPSIGNAL'; argument: string }
  | { kind: 'MAINTAINER'; argument: string }
  | { kind: 'HEALTHCHECK'; command: CommandForm | 'NONE'; flags: HealthcheckFlags }
  | { kind: 'SHELL'; words: string[] }
  | { kind: 'ONBUILD'; trigger: string };

export type Instruction = InstructionBody & {
  line: number;
  /** The instruction as shown in the build's output. */
  text: string;
};

type Reader = (line: LogicalLine, escape: string) => InstructionBody;

/** The flags that COPY and ADD have in common. */
const copyFlags: Readonly<Record<string, FlagKind>> = {
  chown: 'once',
  chmod: 'once',
  link: 'switch',
  exclude: 'often',
};

const readers: Readonly<Record<string, Reader>> = {
  FROM: readFrom,
  ARG: readArg,
  ENV: (line, escape) => readPairs('ENV', line, escape),
  LABEL: (line, escape) => readPairs('LABEL', line, escape),
  RUN: readRun,
  CMD: (line) => ({ kind: 'CMD', command: commandOf(line), ...refuseFlags(line) }),
  ENTRYPOINT: (line) => ({ kind: 'ENTRYPOINT', command: commandOf(line), ...refuseFlags(line) }),
  COPY: (line) => ({ kind: 'COPY', ...readCopy(line, { ...copyFlags, from: 'once', parents: 'switch' }) }),
  ADD: (line) => ({
    kind: 'ADD',
    ...readCopy(line, { ...copyFlags, checksum: 'once', 'keep-git-dir': 'switch', unpack: 'switch' }),
  }),
  EXPOSE: (line) => ({ kind: 'EXPOSE', words: needWords(line, spaced(line.rest)), ...refuseFlags(line) }),
  VOLUME: readVolume,
  USER: (line) => ({ kind: 'USER', argument: textOf(line) }),
  WORKDIR: (line) => ({ kind: 'WORKDIR', argument: textOf(line) }),
  STOPSIGNAL: (line) => ({ kind: 'STOPSIGNAL', argument: textOf(line) }),
  MAINTAINER: (line) => ({ kind: 'MAINTAINER', argument: textOf(line) }),
  HEALTHCHECK: readHealthcheck,
  SHELL: readShell,
  ONBUILD: readOnbuild,
};

export const instructionNames: readonly string[] = Object.keys(readers);

/** Throws `invalid-argument` naming the line. */
export function readInstruction(line: LogicalLine, escape: string): Instruction {
  const read = Object.hasOwn(readers, line.keyword) ? readers[line.keyword] : undefined;
  if (read === undefined) {
    const [written = ''] = /^\S+/.exec(line.text) ?? [];
    throw new DockerfileError(
      line.line,
      `unknown instruction: ${written}${suggestion(line.keyword, instructionNames)}`,
    );
  }
  return { ...read(line, escape), line: line.line, text: line.text };
}

function spaced(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== '');
}

/** Returns undefined unless the whole text is a JSON array, because a shell command may also begin with a bracket. */
function listOf(text: string): unknown[] | undefined {
  if (!text.startsWith('[')) return undefined;
  try {
    return JSON.parse(text) as unknown[];
  } catch {
    return undefined;
  }
}

/** Returns the words of an instruction in JSON form, or undefined if it is not in that form. */
function jsonWords(line: LogicalLine): string[] | undefined {
  const list = listOf(line.rest.trim());
  if (list === undefined) return undefined;
  return list.map((word: unknown) => {
    if (typeof word !== 'string')
      throw new DockerfileError(
        line.line,
        'when using JSON array syntax, arrays must be comprised of strings only',
      );
    return word;
  });
}

function needWords(line: LogicalLine, words: string[]): string[] {
  if (words.length === 0)
    throw new DockerfileError(line.line, `${line.keyword} requires at least one argument`);
  return words;
}

function commandOf(line: LogicalLine): CommandForm {
  const words = jsonWords(line);
  if (words !== undefined) return { kind: 'exec', words };
  return { kind: 'shell', line: line.rest.trim() === '' ? '' : line.rest };
}

function readFrom(line: LogicalLine): InstructionBody {
  const { platform } = flagsOf(line, ['platform']);
  const [image = '', as, stageName, ...more] = spaced(line.rest);
  const isNamed = as !== undefined;
  if (
    image === '' ||
    more.length > 0 ||
    (isNamed && (stageName === undefined || as.toUpperCase() !== 'AS'))
  ) {
    throw new DockerfileError(line.line, 'FROM requires either one or three arguments');
  }
  if (stageName !== undefined && !/^[a-z][a-z0-9_.-]*$/i.test(stageName)) {
    throw new DockerfileError(
      line.line,
      `invalid name for build stage: "${stageName}", name can't start with a number or contain symbols`,
    );
  }
  return {
    kind: 'FROM',
    image,
    ...(stageName === undefined ? {} : { stageName: stageName.toLowerCase() }),
    ...(platform === undefined ? {} : { platform }),
  };
}

function readArg(line: LogicalLine, escape: string): InstructionBody {
  flagsOf(line, []);
  const args = needWords(line, splitWords(line.rest, escape)).map((word) => {
    const equals = word.indexOf('=');
    const name = equals < 0 ? word : word.slice(0, equals);
    if (name === '') throw new DockerfileError(line.line, 'ARG names can not be blank');
    return { name, ...(equals < 0 ? {} : { value: word.slice(equals + 1) }) };
  });
  return { kind: 'ARG', args };
}

function readPairs(kind: 'ENV' | 'LABEL', line: LogicalLine, escape: string): InstructionBody {
  flagsOf(line, []);
  const words = needWords(line, splitWords(line.rest, escape));
  if (words[0]?.includes('=') !== true) {
    // The old form: one name, and all that follows is its value.
    const [, name = '', value] = /^(\S+)\s+([^]+)$/.exec(line.rest.trim()) ?? [];
    if (value === undefined) throw new DockerfileError(line.line, `${kind} must have two arguments`);
    return { kind, pairs: [{ name, value }] };
  }
  const pairs = words.map((word) => {
    const equals = word.indexOf('=');
    if (equals < 0) {
      throw new DockerfileError(
        line.line,
        `Syntax error - can't find = in "${word}". Must be of the form: name=value`,
      );
    }
    if (equals === 0) throw new DockerfileError(line.line, `${kind} names can not be blank`);
    return { name: word.slice(0, equals), value: word.slice(equals + 1) };
  });
  return { kind, pairs };
}

function readRun(line: LogicalLine): InstructionBody {
  const flags = readFlags(line, { mount: 'often', network: 'once', security: 'once' });
  const mounts = flags.get('mount') ?? [];
  const [network = 'default'] = flags.get('network') ?? [];
  if (network !== 'default' && network !== 'none' && network !== 'host')
    throw new DockerfileError(line.line, `unsupported network mode: "${network}"`);
  const [security = 'sandbox'] = flags.get('security') ?? [];
  if (security !== 'sandbox' && security !== 'insecure')
    throw new DockerfileError(line.line, `security "${security}" is not valid`);
  for (const mount of mounts) {
    // Mounts with variables are checked when the step runs.
    if (!mount.includes('$')) atLine(line, () => readRunMount(mount));
  }
  return {
    kind: 'RUN',
    command: commandOf(line),
    mounts,
    ...(flags.has('network') ? { network } : {}),
    ...(security === 'insecure' ? { isInsecure: true as const } : {}),
    heredocs: line.heredocs,
  };
}

function atLine<T>(line: LogicalLine, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof EnxameError && error.code === 'invalid-argument')
      throw new DockerfileError(line.line, error.message);
    throw error;
  }
}

/** Returns undefined if the switch is absent. */
function isOn(flags: ReadonlyMap<string, readonly string[]>, name: string): boolean | undefined {
  const [value] = flags.get(name) ?? [];
  return value === undefined ? undefined : value.toLowerCase() === 'true';
}

function readCopy(line: LogicalLine, known: Readonly<Record<string, FlagKind>>): CopyInstruction {
  const flags = readFlags(line, known);
  const given = Object.fromEntries(
    ['from', 'chown', 'chmod', 'checksum'].flatMap((name) =>
      (flags.get(name) ?? []).map((value) => [name, value]),
    ),
  );
  const unpack = isOn(flags, 'unpack');
  const words = jsonWords(line) ?? spaced(line.rest);
  if (words.length === 1) {
    throw new DockerfileError(
      line.line,
      `${line.keyword} requires at least two arguments, but only one was provided. Destination could not be determined.`,
    );
  }
  if (words.length < 2)
    throw new DockerfileError(line.line, `${line.keyword} requires at least two arguments`);
  return {
    sources: words.slice(0, -1),
    destination: words.at(-1) ?? '',
    ...given,
    keepGitDir: isOn(flags, 'keep-git-dir') === true,
    parents: isOn(flags, 'parents') === true,
    link: isOn(flags, 'link') === true,
    ...(unpack === undefined ? {} : { unpack }),
    excludes: flags.get('exclude') ?? [],
    heredocs: line.heredocs,
  };
}

function readVolume(line: LogicalLine): InstructionBody {
  flagsOf(line, []);
  const words = needWords(line, jsonWords(line) ?? spaced(line.rest)).map((word) => word.trim());
  if (words.includes('')) throw new DockerfileError(line.line, 'VOLUME specified can not be an empty string');
  return { kind: 'VOLUME', words };
}

function textOf(line: LogicalLine): string {
  flagsOf(line, []);
  const text = line.rest.trim();
  if (text === '') throw new DockerfileError(line.line, `${line.keyword} requires exactly one argument`);
  return text;
}

function readHealthcheck(line: LogicalLine): InstructionBody {
  const flags = flagsOf(line, ['interval', 'timeout', 'start-period', 'start-interval', 'retries']);
  const [, type = '', rest = ''] = /^(\S*)\s*([^]*)$/.exec(line.rest.trim()) ?? [];
  const word = type.toUpperCase();
  if (word === 'NONE') {
    if (rest !== '') throw new DockerfileError(line.line, 'HEALTHCHECK NONE takes no arguments');
    return { kind: 'HEALTHCHECK', command: 'NONE', flags: {} };
  }
  if (word === '') throw new DockerfileError(line.line, 'HEALTHCHECK requires at least one argument');
  if (word !== 'CMD') {
    throw new DockerfileError(line.line, `Unknown type "${word}" in HEALTHCHECK (try CMD)`);
  }
  if (rest === '') throw new DockerfileError(line.line, 'Missing command after HEALTHCHECK CMD');
  return {
    kind: 'HEALTHCHECK',
    command: commandOf({ ...line, rest }),
    flags: {
      interval: flags['interval'],
      timeout: flags['timeout'],
      startPeriod: flags['start-period'],
      startInterval: flags['start-interval'],
      retries: flags['retries'],
    },
  };
}

function readShell(line: LogicalLine): InstructionBody {
  flagsOf(line, []);
  const words = jsonWords(line);
  if (words === undefined || words.length === 0) {
    throw new DockerfileError(line.line, 'SHELL requires the arguments to be in JSON form');
  }
  return { kind: 'SHELL', words };
}

function readOnbuild(line: LogicalLine): InstructionBody {
  const trigger = [...line.flags, line.rest].join(' ').trim();
  const keyword = (/^(\S+)/.exec(trigger)?.[1] ?? '').toUpperCase();
  if (keyword === '') throw new DockerfileError(line.line, 'ONBUILD requires at least one argument');
  if (keyword === 'ONBUILD') {
    throw new DockerfileError(line.line, "Chaining ONBUILD via `ONBUILD ONBUILD` isn't allowed");
  }
  if (keyword === 'FROM' || keyword === 'MAINTAINER') {
    throw new DockerfileError(line.line, `${keyword} isn't allowed as an ONBUILD trigger`);
  }
  // The trigger's instruction is validated later, by the build that runs it.
  const body = line.heredocs.map(({ content, name }) => `\n${content}${name}`).join('');
  return { kind: 'ONBUILD', trigger: trigger + body };
}
