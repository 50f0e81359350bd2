/**
 * `docker build --check`: finds Dockerfile constructs that are valid but probably mistakes. Uses Docker's rules and
 * rule names.
 */
import { EnxameError, suggestion } from '#libs/model';
import { tryReference } from '../../reference/reference.js';
import { variablesOf } from '../run-config.js';
import { checkDirectiveIn, readCheckOptions } from './check-options.js';
import type { CheckRule } from './check-rules.js';
import { DockerfileError } from './dockerfile-error.js';
import { readInstruction, type Instruction } from './instructions.js';
import { readLines, type LogicalLine } from './lines.js';
import { missingIn, substitute } from './substitution.js';
import { splitWords } from './words.js';

export interface CheckWarning {
  rule: CheckRule;
  /** The message for this particular occurrence. */
  detail: string;
  line: number;
}

export interface CheckedWith {
  buildArgs?: Readonly<Record<string, string | null>>;
  /** Overrides the file's `# check=` directive. */
  options?: string | undefined;
  /**
   * Returns an image's environment, such as `PATH=/bin`. If it is unknown, stages based on the image are not checked
   * for undefined variables.
   */
  envOf?(image: string): readonly string[] | undefined;
}

export interface Checked {
  /** In file order, without skipped rules. */
  warnings: CheckWarning[];
  /** True if there are warnings and the options say that warnings fail the build. */
  isError: boolean;
  /** The parse error that stopped the check. */
  error?: DockerfileError;
}

const platformNames = ['PLATFORM', 'OS', 'ARCH', 'VARIANT'];
const known = [...platformNames.flatMap((name) => [`TARGET${name}`, `BUILD${name}`]), 'TARGETSTAGE'];
const secretWord = /(?:^|_)(?:apikey|auth|credentials?|key|password|passwd|pword|secret|token)(?:$|_)/i;
const notSecret = /(?:^|_)(?:public|file|version)(?:$|_)/i;
/** Rules that are reported even if the file has a parse error. */
const early: readonly CheckRule[] = ['StageNameCasing', 'FromAsCasing', 'MaintainerDeprecated'];

export function checkDockerfile(text: string, given: CheckedWith = {}): Checked {
  const options = readCheckOptions(given.options ?? checkDirectiveIn(text));
  const { checker, error } = checkedLines(text, given);
  const warnings = checker.warnings
    .filter(({ rule }) => !options.isSkipped(rule) && (error === undefined || early.includes(rule)))
    .sort((a, b) => a.line - b.line);
  return {
    warnings,
    isError: options.isError && warnings.length > 0,
    ...(error === undefined ? {} : { error }),
  };
}

function checkedLines(text: string, given: CheckedWith): { checker: Checker; error?: DockerfileError } {
  let checker = new Checker('\\', true, given);
  try {
    const { lines, escape } = readLines(text);
    checker = new Checker(escape, isMostlyUpper(lines), given);
    for (const line of lines) checker.take(line, readInstruction(line, escape));
    return { checker };
  } catch (error) {
    if (error instanceof DockerfileError) return { checker, error };
    throw error;
  }
}

function wordOf({ text }: LogicalLine): string {
  return /^\S*/.exec(text)?.[0] ?? '';
}

/** A tie counts as upper case. Ignores mixed-case keywords and lines before the first stage. */
function isMostlyUpper(lines: readonly LogicalLine[]): boolean {
  const inStages = lines.slice(lines.findIndex(({ keyword }) => keyword === 'FROM')).map(wordOf);
  const lower = inStages.filter((word) => word === word.toLowerCase()).length;
  return lower <= inStages.filter((word) => word === word.toUpperCase()).length;
}

/** The state that a stage inherits from the stage that it is based on. */
interface CheckedStage {
  isRooted: boolean;
  hasShell: boolean;
  variables: Map<string, string>;
  /** ARGs, with and without a value. */
  declared: Set<string>;
  /** True if the base image's environment is known. */
  isKnown: boolean;
}

class Checker {
  readonly warnings: CheckWarning[] = [];
  readonly #stages = new Map<string, CheckedStage>();
  readonly #defaults = new Map(known.map((name) => [name, 'x']));
  readonly #globals = new Map(this.#defaults);
  readonly #globalNames = new Set(known);
  #stage: CheckedStage | undefined;
  #once = new Map<string, LogicalLine>();
  readonly #escape: string;
  readonly #isUpper: boolean;
  readonly #given: CheckedWith;

  constructor(escape: string, isUpper: boolean, given: CheckedWith) {
    this.#escape = escape;
    this.#isUpper = isUpper;
    this.#given = given;
  }

  take(line: LogicalLine, instruction: Instruction): void {
    if (line.goesOnOverNothing !== undefined)
      this.#warn({ line: line.goesOnOverNothing }, 'NoEmptyContinuation', 'Empty continuation line');
    if (instruction.kind === 'FROM') this.#from(line, instruction);
    else if (this.#stage === undefined) return this.#global(instruction);
    this.#casing(line);
    this.#words(line, instruction);
    const stage = this.#stage as CheckedStage;
    switch (instruction.kind) {
      case 'ARG':
        return this.#args(line, instruction, stage);
      case 'ENV':
      case 'LABEL':
        return this.#pairs(line, instruction, stage);
      case 'SHELL':
        stage.hasShell = true;
        return;
      case 'MAINTAINER':
        return this.#warn(
          line,
          'MaintainerDeprecated',
          'Maintainer instruction is deprecated in favor of using label',
        );
      case 'CMD':
      case 'ENTRYPOINT':
      case 'HEALTHCHECK':
        return this.#program(line, stage);
      case 'EXPOSE':
        return this.#ports(line, instruction.words);
      case 'WORKDIR': {
        const path = this.#expanded(instruction.argument, stage.variables);
        if (!stage.isRooted && !path.startsWith('/'))
          this.#warn(
            line,
            'WorkdirRelativePath',
            `Relative workdir ${JSON.stringify(path)} can have unexpected results if the base image changes`,
          );
        stage.isRooted = true;
        return;
      }
      default:
    }
  }

  #warn({ line }: Pick<LogicalLine, 'line'>, rule: CheckRule, detail: string): void {
    this.warnings.push({ rule, detail, line });
  }

  #expanded(word: string, variables: ReadonlyMap<string, string>): string {
    try {
      return substitute(word, variables, this.#escape);
    } catch (error) {
      if (error instanceof EnxameError) return word;
      throw error;
    }
  }

  #casing(line: LogicalLine): void {
    const written = wordOf(line);
    if (written === (this.#isUpper ? line.keyword : line.keyword.toLowerCase())) return;
    const all = this.#isUpper ? 'uppercase' : 'lowercase';
    this.#warn(
      line,
      'ConsistentInstructionCasing',
      `Command '${written}' should match the case of the command majority (${all})`,
    );
  }

  #global(instruction: Instruction): void {
    if (instruction.kind !== 'ARG') return;
    for (const { name, value } of instruction.args) {
      this.#globalNames.add(name);
      if (value !== undefined) this.#defaults.set(name, this.#expanded(value, this.#defaults));
      const worth = this.#given.buildArgs?.[name] ?? (value && this.#expanded(value, this.#globals));
      if (worth !== undefined) this.#globals.set(name, worth);
    }
  }

  #from(
    line: LogicalLine,
    { image, stageName = '', platform }: Extract<Instruction, { kind: 'FROM' }>,
  ): void {
    const [, as = '', name = ''] = splitWords(line.rest, this.#escape);
    this.#once = new Map();
    if (name !== stageName) this.#warn(line, 'StageNameCasing', `Stage name '${name}' should be lowercase`);
    const from = wordOf(line);
    const isLower = from === from.toLowerCase();
    if (as !== '' && (isLower || from === from.toUpperCase()) && (as === as.toLowerCase()) !== isLower)
      this.#warn(line, 'FromAsCasing', `'${as}' and '${from}' keywords' casing do not match`);
    if (stageName !== '' && this.#stages.has(stageName))
      this.#warn(
        line,
        'DuplicateStageName',
        `Duplicate stage name ${JSON.stringify(stageName)}, stage names should be unique`,
      );
    if (stageName === 'scratch' || stageName === 'context')
      this.#warn(
        line,
        'ReservedStageName',
        `Stage name should not use the same name as reserved stage ${JSON.stringify(stageName)}`,
      );
    for (const word of [image, platform ?? ''])
      for (const missing of missingIn(word, this.#globals, this.#escape))
        if (!this.#globalNames.has(missing))
          this.#warn(
            line,
            'UndefinedArgInFrom',
            `FROM argument '${missing}' is not declared${suggestion(missing, [...this.#globalNames])}`,
          );
    if (!tryReference(this.#expanded(image, this.#defaults)))
      this.#warn(
        line,
        'InvalidDefaultArgInFrom',
        `Default value for ARG ${image} results in empty or invalid base image name`,
      );
    if (platform !== undefined) this.#platform(line, platform, stageName);
    this.#stage = this.#begun(this.#expanded(image, this.#globals));
    if (stageName !== '') this.#stages.set(stageName, this.#stage);
  }

  #platform(line: LogicalLine, platform: string, stageName: string): void {
    if (/^\$(?:TARGETPLATFORM|\{TARGETPLATFORM\})$/.test(platform))
      this.#warn(
        line,
        'RedundantTargetPlatform',
        `Setting platform to predefined ${platform} in FROM is redundant as this is the default behavior`,
      );
    const isNamed = platform.split('/').some((part) => part !== '' && stageName.includes(part));
    if (!platform.includes('$') && !isNamed)
      this.#warn(
        line,
        'FromPlatformFlagConstDisallowed',
        `FROM --platform flag should not use constant value ${JSON.stringify(platform)}`,
      );
  }

  #begun(image: string): CheckedStage {
    const before = this.#stages.get(image.toLowerCase());
    if (before !== undefined)
      return { ...before, variables: new Map(before.variables), declared: new Set(before.declared) };
    const env = image === 'scratch' ? [] : this.#given.envOf?.(image);
    const variables = variablesOf(['PATH=/bin', ...(env ?? [])]);
    return { isRooted: false, hasShell: false, variables, declared: new Set(), isKnown: env !== undefined };
  }

  /** Warns of undefined variables in words that the builder expands, which excludes commands. */
  #words(line: LogicalLine, instruction: Instruction): void {
    const stage = this.#stage;
    if (stage?.isKnown !== true) return;
    const missing = wordsOf(instruction).flatMap((word) => missingIn(word, stage.variables, this.#escape));
    for (const name of new Set(missing)) {
      if (stage.declared.has(name)) continue;
      const near = suggestion(name, [...stage.variables.keys()], { prefix: '$' });
      this.#warn(line, 'UndefinedVar', `Usage of undefined variable '$${name}'${near}`);
    }
  }

  #secret(line: LogicalLine, name: string): void {
    if (!secretWord.test(name) || notSecret.test(name)) return;
    this.#warn(
      line,
      'SecretsUsedInArgOrEnv',
      `Do not use ARG or ENV instructions for sensitive data (${line.keyword} ${JSON.stringify(name)})`,
    );
  }

  #args(
    line: LogicalLine,
    { args }: Extract<Instruction, { kind: 'ARG' }>,
    { variables, declared }: CheckedStage,
  ): void {
    for (const { name, value } of args) {
      this.#secret(line, name);
      declared.add(name);
      const otherwise = value === undefined ? this.#globals.get(name) : this.#expanded(value, variables);
      const worth = this.#given.buildArgs?.[name] ?? otherwise;
      if (worth !== undefined) variables.set(name, worth);
    }
  }

  #pairs(
    line: LogicalLine,
    { kind, pairs }: Extract<Instruction, { kind: 'ENV' | 'LABEL' }>,
    { variables }: CheckedStage,
  ): void {
    if (splitWords(line.rest, this.#escape)[0]?.includes('=') !== true)
      this.#warn(
        line,
        'LegacyKeyValueFormat',
        `"${kind} key=value" should be used instead of legacy "${kind} key value" format`,
      );
    if (kind === 'LABEL') return;
    const values = pairs.map(({ name, value }) => [name, this.#expanded(value, variables)] as const);
    for (const [name, value] of values) {
      this.#secret(line, name);
      variables.set(name, value);
    }
  }

  #program(line: LogicalLine, { hasShell }: CheckedStage): void {
    const { keyword, rest } = line;
    const before = this.#once.get(keyword);
    // Report the earlier instruction, which is the one without effect.
    if (before !== undefined)
      this.#warn(
        before,
        'MultipleInstructionsDisallowed',
        `Multiple ${keyword} instructions should not be used in the same stage because only the last one will be used`,
      );
    this.#once.set(keyword, line);
    if (keyword !== 'HEALTHCHECK' && !hasShell && !/^\s*\[[^]*\]\s*$/.test(rest))
      this.#warn(
        line,
        'JSONArgsRecommended',
        `JSON arguments recommended for ${keyword} to prevent unintended behavior related to OS signals`,
      );
  }

  #ports(line: LogicalLine, words: readonly string[]): void {
    for (const word of words) {
      const protocol = word.split('/')[1] ?? '';
      if (!word.includes('$') && protocol !== protocol.toLowerCase())
        this.#warn(
          line,
          'ExposeProtoCasing',
          `Defined protocol '${word}' in EXPOSE instruction should be lowercase`,
        );
      if (!word.includes('$') && word.includes(':'))
        this.#warn(
          line,
          'ExposeInvalidFormat',
          `EXPOSE instruction should not define an IP address or host-port mapping, found '${word}'`,
        );
    }
  }
}

function wordsOf(instruction: Instruction): string[] {
  switch (instruction.kind) {
    case 'ENV':
    case 'LABEL':
      return instruction.pairs.flatMap(({ name, value }) => [name, value]);
    case 'ARG':
      return instruction.args.flatMap(({ value }) => value ?? []);
    case 'COPY':
    case 'ADD': {
      const { sources, destination, chown = '', chmod = '', excludes } = instruction;
      return [...sources, destination, chown, chmod, ...excludes];
    }
    case 'EXPOSE':
    case 'VOLUME':
      return instruction.words;
    case 'WORKDIR':
    case 'USER':
    case 'STOPSIGNAL':
      return [instruction.argument];
    case 'RUN':
      return instruction.mounts;
    default:
      return [];
  }
}
