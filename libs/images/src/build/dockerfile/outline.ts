/**
 * Describes a Dockerfile's inputs and targets, for `docker build --call=outline` and `--call=targets`. A comment
 * directly above an instruction is its description if it begins with the name of the stage or argument. The fields
 * match BuildKit's responses. Pure.
 */
import type { Instruction } from './instructions.js';
import { neededStages } from './needs.js';
import { readRunMount } from './run-mount.js';
import { parseDockerfile, type Stage } from './stages.js';

interface Location {
  ranges: { start: { line: number }; end: { line: number } }[];
}

export interface BuildTarget {
  name?: string;
  default?: true;
  description?: string;
  base: string;
  platform?: string;
  location: Location;
}

export interface BuildOutline {
  name?: string;
  description?: string;
  args: { name: string; value?: string; description?: string; location: Location }[];
  secrets: { name: string; required?: true; location: Location }[];
  ssh: { name: string; required?: true; location: Location }[];
  cache: { ID: string; location: Location }[];
}

export function targetsOf(text: string): BuildTarget[] {
  const { stages } = parseDockerfile(text);
  return stages.map((stage) => {
    const { image, platform, line } = stage.from;
    return {
      ...nameAndDescription(text, stage),
      ...(stage === stages.at(-1) ? { default: true as const } : {}),
      base: image,
      ...(platform === undefined ? {} : { platform }),
      location: placeOf(line),
    };
  });
}

/** `stages`: up to the target. `given`: values of `--build-arg`. */
export function outlineOf(
  text: string,
  stages: readonly Stage[],
  given: Readonly<Record<string, string | null>>,
): BuildOutline {
  const needed = neededStages(stages);
  const { globalArgs } = parseDockerfile(text);
  const instructions = stages.filter((stage) => needed.has(stage)).flatMap((stage) => stage.instructions);
  const mentioned = [...needed].map(({ from }) => `${from.image} ${from.platform ?? ''}`).join(' ');
  const outline: BuildOutline = { args: [], secrets: [], ssh: [], cache: [] };
  const defaults = new Map<string, string>();
  const take = (instruction: Instruction, isWanted: (name: string) => boolean): void => {
    if (instruction.kind !== 'ARG') return;
    for (const { name, value } of instruction.args) {
      if (value !== undefined) defaults.set(name, value);
      if (!isWanted(name) || outline.args.some((arg) => arg.name === name)) continue;
      const known = given[name] ?? defaults.get(name);
      outline.args.push({
        name,
        ...(known === undefined ? {} : { value: known }),
        ...descriptionOf(text, instruction.line, name),
        location: placeOf(instruction.line),
      });
    }
  };
  for (const instruction of globalArgs)
    take(instruction, (name) => new RegExp(`\\$\\{?${name}\\b`).test(mentioned));
  for (const instruction of instructions) {
    take(instruction, () => true);
    if (instruction.kind === 'RUN')
      for (const mount of instruction.mounts) addMount(outline, mount, instruction.line);
  }
  const target = stages.at(-1);
  return { ...(target === undefined ? {} : nameAndDescription(text, target)), ...outline };
}

function addMount(outline: BuildOutline, text: string, line: number): void {
  // Skip mounts with variables, whose values are known only when the step runs.
  if (text.includes('$')) return;
  const mount = readRunMount(text);
  const location = placeOf(line);
  if (mount.type === 'cache') outline.cache.push({ ID: mount.id, location });
  if (mount.type !== 'secret' && mount.type !== 'ssh') return;
  const list = mount.type === 'secret' ? outline.secrets : outline.ssh;
  const required = mount.required ? { required: true as const } : {};
  if (!list.some(({ name }) => name === mount.id)) list.push({ name: mount.id, ...required, location });
}

function nameAndDescription(text: string, { from }: Stage): { name?: string; description?: string } {
  const { stageName, line } = from;
  return stageName === undefined ? {} : { name: stageName, ...descriptionOf(text, line, stageName) };
}

function descriptionOf(text: string, line: number, name: string): { description?: string } {
  const lines = text.split(/\r\n|\r|\n/).slice(0, line - 1);
  for (let above = lines.pop(); above !== undefined; above = lines.pop()) {
    const comment = /^\s*#\s*(.*?)\s*$/.exec(above)?.[1];
    if (comment === undefined) return {};
    if (comment.toLowerCase().startsWith(`${name.toLowerCase()} `))
      return { description: comment.slice(name.length + 1).trim() };
  }
  return {};
}

function placeOf(line: number): Location {
  return { ranges: [{ start: { line }, end: { line } }] };
}
