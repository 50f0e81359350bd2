/** Reads Compose files into one merged model, following `extends` and `include` (Compose specification, chapters 5 and 14). */
import { dirname, join, resolve } from 'node:path';
import { ComposeError, type Environment, type Position } from '../contract.js';
import { readEnvFile } from './env-file.js';
import { interpolateValue } from './interpolation.js';
import { longForm } from './long-form.js';
import { merge } from './merge.js';
import type { SourceFiles } from './source-files.js';
import { validateDocument } from './validation.js';
import { childOf, entriesOf, itemsOf, mapChildren, plainOf, quoted, textOf, withChild } from './value.js';
import type { Value } from './value.js';
import { parseYaml } from './yaml-documents.js';

const filesMax = 200;
const extendsDepthMax = 50;
const servicesMax = 1_000;

export interface NamedFile {
  path: string;
  /** The line that refers to the file. Undefined for a file from the command line. */
  at?: Position;
}

export function pathOf(value: Value): string {
  return resolve(value.at.directory, textOf(value) ?? '');
}

/** Replaces each service and each job. */
function mapWorkloads(model: Value, change: (workload: Value) => Value): Value {
  return mapChildren(model, (section, key) =>
    key === 'services' || key === 'jobs' ? mapChildren(section, change) : section,
  );
}

export class ModelReader {
  readonly #sources: SourceFiles;
  /** Files that `extends` names, by environment and path. */
  readonly #bases = new Map<Environment, Map<string, Value>>();
  #fileCount = 0;

  constructor(sources: SourceFiles) {
    this.#sources = sources;
  }

  /** The YAML documents of the files. Relative paths in them start at `directory`. */
  parse(files: readonly NamedFile[], directory: string): Value[] {
    return files.flatMap(({ path, at }) => {
      if (++this.#fileCount > filesMax)
        throw new ComposeError(at, `a project can have at most ${filesMax} Compose files`);
      return parseYaml(this.#sources.text(path, at), { file: this.#sources.shown(path), directory });
    });
  }

  /**
   * Merges `outer` with the variables of the files, or of `directory/.env` if no files are given. `outer` takes
   * precedence.
   */
  environment(outer: Environment, files: readonly NamedFile[], directory: string): Map<string, string> {
    const fallback = join(directory, '.env');
    const hasFallback =
      files.length === 0 && (this.#sources.stat(fallback)?.kind ?? 'directory') !== 'directory';
    const read = new Map<string, string>();
    for (const { path, at } of hasFallback ? [{ path: fallback, at: undefined }] : files) {
      const source = { file: this.#sources.shown(path), text: this.#sources.text(path, at) };
      readEnvFile(source, this.#sources.variables(outer), read);
    }
    return new Map([...read, ...outer]);
  }

  /** Undefined if there are no documents. `including` lists the files whose `include` led here. */
  model(
    documents: readonly Value[],
    environment: Environment,
    including: readonly string[] = [],
  ): Value | undefined {
    let model: Value | undefined;
    for (const parsed of documents) {
      const document = this.#normalize(parsed, environment);
      for (const entry of itemsOf(childOf(document, 'include')) ?? []) {
        const included = this.#include(entry, environment, including);
        if (included !== undefined) model = merge(model, included);
      }
      const extended = mapWorkloads(document, (each) => this.#extend(each, document, environment, []));
      model = merge(model, withChild(extended, 'include', undefined));
    }
    if (model === undefined) return model;
    const surplus = ['services', 'jobs'].flatMap((key) => [
      ...(entriesOf(childOf(model, key))?.values() ?? []),
    ])[servicesMax];
    if (surplus) throw new ComposeError(surplus.at, `a project can have at most ${servicesMax} services`);
    return mapWorkloads(model, (service) => this.#withDefaults(service, environment));
  }

  #normalize(parsed: Value, environment: Environment): Value {
    const document = interpolateValue(parsed, this.#sources.variables(environment));
    validateDocument(document);
    return this.#counted(longForm(document));
  }

  #counted(value: Value): Value {
    this.#sources.count(JSON.stringify(plainOf(value)).length, value.at);
    return value;
  }

  #include(entry: Value, outer: Environment, including: readonly string[]): Value | undefined {
    const named = (key: string): NamedFile[] =>
      (itemsOf(childOf(entry, key)) ?? []).map((each) => ({ path: pathOf(each), at: each.at }));
    const files = named('path');
    const [first] = files;
    if (first === undefined) throw new ComposeError(entry.at, '"include" needs a path');
    const remote = itemsOf(childOf(entry, 'path'))?.find((each) =>
      /^(\w+:\/\/|git@)/.test(textOf(each) ?? ''),
    );
    if (remote)
      throw new ComposeError(
        remote.at,
        '"include" supports only local files: download the remote file first',
      );
    if (including.includes(first.path))
      throw new ComposeError(entry.at, `${this.#sources.shown(first.path)} includes itself`);
    const own = childOf(entry, 'project_directory');
    const directory = own ? pathOf(own) : dirname(first.path);
    const environment = this.environment(outer, named('env_file'), directory);
    return this.model(this.parse(files, directory), environment, [...including, first.path]);
  }

  #extend(service: Value, document: Value, environment: Environment, chain: readonly Value[]): Value {
    const reference = childOf(service, 'extends');
    if (reference === undefined || reference.tag === 'reset') return service;
    if (chain.includes(service)) throw new ComposeError(reference.at, '"extends" forms a cycle');
    if (chain.length >= extendsDepthMax)
      throw new ComposeError(reference.at, `"extends" can have at most ${extendsDepthMax} levels`);
    const [name = '', file] = [textOf(childOf(reference, 'service')), childOf(reference, 'file')];
    const home = file ? this.#base(file, environment) : document;
    const base = childOf(childOf(home, 'services'), name) ?? childOf(childOf(home, 'jobs'), name);
    if (base === undefined)
      throw new ComposeError(
        reference.at,
        `cannot extend ${quoted(name)}: ${home.at.file} has no such service`,
      );
    const inherited = merge(undefined, this.#extend(base, home, environment, [...chain, service]));
    const merged = merge(inherited, withChild(service, 'extends', undefined));
    return this.#counted({ ...service, data: merged.data });
  }

  #base(file: Value, environment: Environment): Value {
    const known = this.#bases.get(environment) ?? new Map<string, Value>();
    this.#bases.set(environment, known);
    const path = pathOf(file);
    if (!known.has(path)) {
      const [document] = this.parse([{ path, at: file.at }], dirname(path));
      if (document === undefined) throw new ComposeError(file.at, `${this.#sources.shown(path)} is empty`);
      known.set(path, this.#normalize(document, environment));
    }
    return known.get(path) as Value;
  }

  /** Fills in the build context, `environment: [NAME]` and the like. An included project does this with its own `.env`. */
  #withDefaults(service: Value, environment: Environment): Value {
    const filled = (owner: Value, key: string): Value => {
      const variables = childOf(owner, key);
      const fill = (value: Value, name: string): Value => {
        if (value.data === null) this.#sources.variables(environment).onUse?.(name, value.at);
        return { ...value, data: value.data ?? environment.get(name) ?? null };
      };
      return variables ? withChild(owner, key, mapChildren(variables, fill)) : owner;
    };
    let build = childOf(service, 'build');
    if (build && !textOf(childOf(build, 'context')))
      build = withChild(build, 'context', { data: '.', at: build.at });
    const withHooks = mapChildren(service, (hooks, key) =>
      ['post_start', 'pre_start', 'pre_stop'].includes(key)
        ? mapChildren(hooks, (hook) => filled(hook, 'environment'))
        : hooks,
    );
    return filled(withChild(withHooks, 'build', build && filled(build, 'args')), 'environment');
  }
}
