/** Plans a build. The whole Dockerfile is parsed before any step runs or any output is sent. */
import {
  isIgnored,
  neededStages,
  parseDockerfile,
  readBuildText,
  readIgnoreFile,
  stagesUpTo,
  type Dockerfile,
  type SourceTree,
  type Stage,
  type StageInstruction,
} from '#libs/images';
import { invalidArgument } from '#libs/model';
import type { BuildRequest } from './build-request.js';
import { readWhole } from './read-whole.js';

export const ignoreFile = '.dockerignore';
const textBytesMax = 2 * 1024 * 1024;

export interface BuildPlan {
  dockerfile: Dockerfile;
  /** Stages up to the target. */
  stages: Stage[];
  /** The stages to build. If absent, all stages are built. */
  needed?: ReadonlySet<Stage>;
}

/** Plans a build whose Dockerfile is in the uploaded context, as with the classic builder. */
export async function planOfContext(context: SourceTree, request: BuildRequest): Promise<BuildPlan> {
  const { path, text } = await findDockerfile(context, request.dockerfile);
  const plan = planOf(text, { ...request, dockerfile: path });
  await leaveOut(context, [ignoreFile, path]);
  return request.rules.skipsUnusedStages ? { ...plan, needed: neededStages(plan.stages) } : plan;
}

export async function findDockerfile(
  files: SourceTree,
  wanted: string,
): Promise<{ path: string; text: string }> {
  for (const path of [wanted, wanted.toLowerCase()]) {
    const text = await textOf(files, path);
    if (text !== undefined) return { path, text };
  }
  throw invalidArgument(`Cannot locate specified Dockerfile: ${wanted}`);
}

/** Reads a Dockerfile or an ignore file. Returns undefined if the path is missing or a directory. */
export async function textOf(files: SourceTree, path: string): Promise<string | undefined> {
  const entry = files.resolve(path.replace(/^\/+/, ''));
  if (entry === undefined || entry.type === 'folder') return undefined;
  const file = { name: path, bytesMax: textBytesMax, type: entry.type, sizeBytes: entry.sizeBytes };
  return readBuildText(await readWhole(file, () => files.content(entry)), path);
}

/** Parses a Dockerfile into a plan. Throws `invalid-argument`, naming the faulty line and what is wrong with it. */
export function planOf(
  text: string,
  { dockerfile: name, target, labels }: Pick<BuildRequest, 'dockerfile' | 'target' | 'labels'>,
): BuildPlan {
  const dockerfile = parseDockerfile(text, name);
  const stages = stagesUpTo(dockerfile.stages, target);
  const last = stages.at(-1);
  const sorted = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  if (last !== undefined && sorted.length > 0) {
    const pairs = sorted.map(([name, value]) => ({ name: quoted(name), value: quoted(value) }));
    const text = `LABEL ${pairs.map(({ name, value }) => `${name}=${value}`).join(' ')}`;
    const label: StageInstruction = { kind: 'LABEL', pairs, line: 0, text };
    stages[stages.length - 1] = { ...last, instructions: [...last.instructions, label] };
  }
  return { dockerfile, stages };
}

/** Quotes the text so that no variables are substituted in it. */
function quoted(text: string): string {
  return `'${text.replaceAll("'", `'"'"'`)}'`;
}

/**
 * Removes the Dockerfile and the ignore file from the context if the ignore file lists them. Clients send them even
 * then.
 */
async function leaveOut(context: SourceTree, paths: readonly string[]): Promise<void> {
  const rules = readIgnoreFile((await textOf(context, ignoreFile)) ?? '');
  for (const path of paths) if (isIgnored(rules, path)) context.remove(path);
}
