/**
 * Traefik accepts the same options as flags, environment variables, YAML or TOML. Each parser here returns them under
 * their flag names. Pure.
 */
import { invalidArgument } from '#libs/model';
import { parse as parseToml, TomlError } from 'smol-toml';
import { parse as parseYaml, YAMLError } from 'yaml';

export type Option = [name: string, value: string];

export interface ConfigFile {
  name: string;
  text: string;
}

const depthMax = 20;

export function valueIn(options: readonly Option[], name: RegExp): string | undefined {
  return options.findLast(([each]) => name.test(each))?.[1];
}

/** `command` may also be a shell with a script that starts Traefik. */
export function optionsOfFlags(command: readonly string[]): Option[] {
  const words = command.flatMap((word) =>
    /^\s*[^-\s].*\s--\w/s.test(word) ? shellWords(word) : word.trim(),
  );
  const options = new Map<string, Option>();
  for (const [index, word] of words.entries()) {
    const [, name, inline] = /^--([^=\s]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined) continue;
    const next = words[index + 1];
    const value = inline ?? (next && !next.startsWith('-') ? next : 'true');
    // Repeating the flag of a list adds to the list.
    const earlier = /\.(?:middlewares|trustedIPs)$/i.test(name) && options.get(name.toLowerCase())?.[1];
    options.set(name.toLowerCase(), [name, earlier ? `${earlier},${value}` : value]);
  }
  return [...options.values()];
}

function shellWords(script: string): string[] {
  const words = script.replaceAll('\\\n', ' ').match(/(?:[^\s"']|"[^"]*"|'[^']*')+/g) ?? [];
  return words.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2').replaceAll('\\`', '`'));
}

export function optionsOfVariables(variables: ReadonlyMap<string, string>): Option[] {
  return [...variables]
    .filter(([name]) => name.startsWith('TRAEFIK_'))
    .map(([name, value]) => [name.split('_').slice(1).join('.').toLowerCase(), value]);
}

/** Throws `invalid-argument`. The message never repeats the file's text, which may hold passwords. */
export function optionsOfFile({ name, text }: ConfigFile, variables: ReadonlyMap<string, string>): Option[] {
  const refusal = (reason: string) => invalidArgument(`cannot read ${name}: ${reason}`);
  const filled = text
    .replace(/^\uFEFF/, '')
    .replace(/^[ \t]*#.*/gm, '')
    .replace(/\{\{-?\s*env\s+["`](\w+)["`]\s*-?\}\}/g, (_action, variable: string) => {
      const value = variables.get(variable);
      if (value === undefined)
        throw refusal(`it uses the variable ${variable}, which no Traefik service sets`);
      return value;
    });
  if (/\{\{-?\s*(?:if|range|with|define|env|\$)/.test(filled.replace(/^.*defaultRule.*$/gim, '')))
    throw refusal('of Go\'s templates, only {{ env "NAME" }} is supported');
  const isToml = /\.toml$/i.test(name) || (!/\.ya?ml$/i.test(name) && /^[ \t]*\[[\w.]+\]/m.test(filled));
  try {
    return flattened(isToml ? parseToml(filled) : parseYaml(filled, { merge: true, logLevel: 'error' }), []);
  } catch (error) {
    const line =
      error instanceof TomlError ? error.line : error instanceof YAMLError && error.linePos?.[0].line;
    throw refusal(`invalid ${isToml ? 'TOML' : 'YAML'}${line ? ` in line ${line}` : ''}`);
  }
}

/** An empty section, such as `tls: {}`, becomes an option with an empty value. */
function flattened(value: unknown, path: readonly string[]): Option[] {
  if (path.length > depthMax) throw new RangeError('the file is nested too deeply');
  const name = path.join('.').replaceAll('.[', '[');
  if (typeof value !== 'object' || value === null) return name ? [[name, String(value ?? '')]] : [];
  if (Array.isArray(value))
    return value.some((each) => typeof each === 'object' && each !== null)
      ? value.flatMap((each, index) => flattened(each, [...path, `[${index}]`]))
      : flattened(value.join(','), path);
  const entries = Object.entries(value);
  if (entries.length === 0) return flattened(null, path);
  return entries.flatMap(([key, each]) => flattened(each, [...path, key]));
}
