/** Parses the `--name=value` flags that precede an instruction's arguments. */
import { DockerfileError } from './dockerfile-error.js';
import type { LogicalLine } from './lines.js';
import { suggestion } from '#libs/model';

/** A `switch` without a value is true. An `often` flag may be repeated and keeps all its values. */
export type FlagKind = 'once' | 'often' | 'switch';

const notAvailable: Readonly<Record<string, readonly string[]>> = {
  RUN: ['device'],
};

/** Returns the values of each flag on the line, as written. Throws for a flag that is not in `known`. */
export function readFlags(
  line: LogicalLine,
  known: Readonly<Record<string, FlagKind>>,
): Map<string, string[]> {
  const flags = new Map<string, string[]>();
  for (const flag of line.flags) {
    const [, name = '', value = ''] = /^--([^=]*)=?([^]*)$/.exec(flag) ?? [];
    const hasValue = flag.includes('=');
    if (notAvailable[line.keyword]?.includes(name) === true) {
      throw new DockerfileError(
        line.line,
        `the --${name} option of ${line.keyword} is not available in this version`,
      );
    }
    const kind = Object.hasOwn(known, name) ? known[name] : undefined;
    const before = flags.get(name) ?? [];
    if (kind === undefined)
      throw new DockerfileError(line.line, `unknown flag: --${name}${suggestion(name, Object.keys(known))}`);
    if (kind !== 'often' && before.length > 0)
      throw new DockerfileError(line.line, `duplicate flag specified: --${name}`);
    if (kind !== 'switch' && !hasValue)
      throw new DockerfileError(line.line, `missing a value on flag: --${name}`);
    if (kind === 'switch' && hasValue && !['true', 'false'].includes(value.toLowerCase()))
      throw new DockerfileError(line.line, `expecting boolean value for flag --${name}, not: ${value}`);
    flags.set(name, [...before, hasValue ? value : 'true']);
  }
  return flags;
}

/** Reads flags that may each be given only once. */
export function flagsOf(line: LogicalLine, known: readonly string[]): Record<string, string> {
  const flags = readFlags(line, Object.fromEntries(known.map((name) => [name, 'once'])));
  return Object.fromEntries([...flags].map(([name, [value = '']]) => [name, value]));
}

/** Throws if the line has any flags. */
export function refuseFlags(line: LogicalLine): object {
  readFlags(line, {});
  return {};
}
