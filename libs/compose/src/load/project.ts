/** Finds and loads a Compose project as `docker compose` does: files, variables, name and profiles. */
import { basename, delimiter, dirname, join, resolve } from 'node:path';
import { ComposeError, type Environment, type Position, type ProjectFiles } from '../contract.js';
import { readEnvFile } from './env-file.js';
import { interpolateValue } from './interpolation.js';
import { ModelReader, pathOf, type NamedFile } from './model-reader.js';
import { SourceFiles } from './source-files.js';
import { childOf, entriesOf, itemsOf, quoted, textOf, withChild, type Value } from './value.js';
import { withWholeHooks, workloadsOf } from './workloads.js';

export interface LoadOptions {
  workingDirectory: string;
  /** The shell's variables. */
  environment: Environment;
  /** `-f` */
  files?: readonly string[];
  /** `-p` */
  name?: string;
  envFiles?: readonly string[];
  profiles?: readonly string[];
  projectDirectory?: string;
}

export interface Project {
  name: string;
  directory: string;
  /** All files merged, in long form, with `env_file` read, with the jobs among the services, and without the services of inactive profiles. */
  model: Value;
  /** The services of inactive profiles. */
  inactive: string[];
  environment: Environment;
  sources: SourceFiles;
}

const fileNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const overrideNames = ['compose', 'docker-compose'].flatMap((name) => [
  `${name}.override.yml`,
  `${name}.override.yaml`,
]);

/** Finds and parses the project's files, and names the project. */
function openProject(files: ProjectFiles, options: LoadOptions) {
  const { workingDirectory, projectDirectory } = options;
  const sources = new SourceFiles(files, workingDirectory);
  const reader = new ModelReader(sources);
  const absolute = (path: string): NamedFile => ({ path: resolve(workingDirectory, path) });
  const envFiles = (options.envFiles ?? []).map(absolute);
  const start = resolve(workingDirectory, projectDirectory ?? '.');

  let paths = options.files ?? [];
  if (paths.length === 0) {
    // The `.env` here may set COMPOSE_FILE.
    const early = reader.environment(options.environment, envFiles, start);
    const listed = early.get('COMPOSE_FILE');
    paths = listed
      ? listed.split(early.get('COMPOSE_PATH_SEPARATOR') || delimiter)
      : discover(sources, start);
  }
  const named = paths.map(absolute);
  const first = (named[0] as NamedFile).path;
  // A pipe such as /dev/stdin has no directory of its own.
  const directory = projectDirectory || sources.stat(first)?.kind === 'other' ? start : dirname(first);
  const outer = options.files?.length
    ? options.environment
    : reader.environment(options.environment, envFiles, start);
  const environment = reader.environment(outer, envFiles, directory);

  const documents = reader.parse(named, directory);
  const name = projectName(options.name || environment.get('COMPOSE_PROJECT_NAME'), directory, () => {
    const written = documents.map((document) => childOf(document, 'name')).findLast(Boolean);
    return written && textOf(interpolateValue(written, sources.variables(environment)));
  });
  environment.set('COMPOSE_PROJECT_NAME', name);
  return { name, directory, environment, sources, reader, documents, first };
}

/** The project's name and the services in its own files. Unlike `loadProject`, it works without the variables that services require. */
export function outlineProject(
  files: ProjectFiles,
  options: LoadOptions,
): { name: string; services: string[] } {
  const { name, documents } = openProject(files, options);
  const keys = documents.flatMap((document) => workloadsOf(document).map(([key]) => key));
  return { name, services: [...new Set(keys)] };
}

/** Throws `ComposeError`. */
export function loadProject(files: ProjectFiles, options: LoadOptions): Project {
  const { name, directory, environment, sources, reader, documents, first } = openProject(files, options);
  const merged = reader.model(documents, environment);
  const all = workloadsOf(merged);
  if (merged === undefined || all.length === 0)
    throw new ComposeError({ file: sources.shown(first), line: 1 }, 'the project has no services');

  const profiles = options.profiles?.length
    ? options.profiles
    : (environment.get('COMPOSE_PROFILES')?.split(',') ?? []);
  const active = all
    .filter(([, service]) =>
      isActive(
        service,
        profiles.map((profile) => profile.trim()),
      ),
    )
    .map(([key, service]): [string, Value] => {
      const finish = (each: Value): Value => withFiles(each, sources, environment);
      const isJob = childOf(childOf(merged, 'jobs'), key) !== undefined;
      return [key, { ...finish(withWholeHooks(service, finish)), ...(isJob && { isJob }) }];
    });
  const data = new Map(active);
  const inactive = all.map(([key]) => key).filter((key) => !data.has(key));
  return {
    name,
    directory,
    model: withChild(withChild(merged, 'jobs', undefined), 'services', {
      data,
      at: (childOf(merged, 'services') ?? merged).at,
    }),
    inactive,
    environment,
    sources,
  };
}

/** The first Compose file in the directory or above it, and the override file beside it. */
function discover(sources: SourceFiles, start: string): string[] {
  for (let directory = start; ; directory = dirname(directory)) {
    const present = (names: string[]): string[] =>
      names.map((name) => join(directory, name)).filter((path) => sources.stat(path) !== undefined);
    const [file, other] = present(fileNames);
    if (file !== undefined) {
      if (other !== undefined)
        sources.warn(
          { file: sources.shown(other), line: 1 },
          `this file is ignored, because ${basename(file)} takes precedence`,
        );
      return [file, ...present(overrideNames).slice(0, 1)];
    }
    if (directory === dirname(directory))
      throw new ComposeError(
        undefined,
        `no compose.yaml in ${start} or its parent directories: specify a file with -f`,
      );
  }
}

function projectName(
  given: string | undefined,
  directory: string,
  written: () => string | undefined,
): string {
  const normalized = (text: string): string =>
    text
      .toLowerCase()
      .replace(/[^a-z0-9_-]/g, '')
      .replace(/^[_-]+/, '');
  // Capitals are allowed here because the names of existing stacks may have them.
  const source = given || written() || basename(directory);
  const name = given || normalized(source);
  if (/^[a-zA-Z0-9][\w-]*$/.test(name)) return name;
  const rule = 'it may contain only a-z, digits, "-" and "_". Set a name with -p';
  throw new ComposeError(undefined, `invalid project name ${quoted(source)}: ${rule}`);
}

function isActive(service: Value, profiles: readonly string[]): boolean {
  const own = itemsOf(childOf(service, 'profiles')) ?? [];
  return (
    own.length === 0 || profiles.includes('*') || own.some((each) => profiles.includes(textOf(each) ?? ''))
  );
}

/** Moves the content of `env_file` into `environment`, and that of `label_file` into `labels`. */
function withFiles(service: Value, sources: SourceFiles, environment: Environment): Value {
  let result = service;
  for (const [fileKey, key] of [
    ['env_file', 'environment'],
    ['label_file', 'labels'],
  ] as const) {
    const list = childOf(service, fileKey);
    if (list === undefined) continue;
    const own = entriesOf(childOf(service, key)) ?? new Map<string, Value>();
    const read = new Map<string, string>();
    const lines = new Map<string, Position>();
    const variables = {
      ...sources.variables(environment),
      get: (name: string) => environment.get(name) ?? textOf(own.get(name)),
      onDefine: (name: string, at: Position) => void lines.set(name, at),
    };
    for (const entry of itemsOf(list) ?? []) {
      const written = childOf(entry, 'path');
      if (written === undefined) throw new ComposeError(entry.at, `${fileKey} needs a path`);
      const path = pathOf(written);
      if (textOf(childOf(entry, 'required')) === 'false' && sources.stat(path, entry.at) === undefined)
        continue;
      const isRaw = textOf(childOf(entry, 'format')) === 'raw';
      readEnvFile({ file: sources.shown(path), text: sources.text(path, entry.at), isRaw }, variables, read);
    }
    const inherited = [...read].map(([name, data]): [string, Value] => [
      name,
      { data, at: { ...list.at, ...lines.get(name) } },
    ]);
    result = withChild(withChild(result, fileKey, undefined), key, {
      data: new Map([...inherited, ...own]),
      at: list.at,
    });
  }
  return result;
}
