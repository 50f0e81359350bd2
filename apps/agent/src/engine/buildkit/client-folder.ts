/** A client directory whose files are fetched when a step needs them. */
import { readIgnoreFile, type SourceTree } from '#libs/images';
import type { BuildContext } from '../build/build-client.js';
import { ignoreFile, textOf } from '../build/build-plan.js';
import type { FolderRequest } from './client-sessions.js';

/** Fetches files in a progress step called `name`. `what` labels the transfer. */
export type LoadFolder = (name: string, what: string, request: FolderRequest) => Promise<SourceTree>;

export interface FolderWords {
  /** The names of the steps that fetch the ignore file and the files. */
  ignoring: string;
  loading: string;
  transferring: string;
}

export class ClientFolder implements BuildContext {
  readonly #load: LoadFolder;
  readonly #folder: string;
  readonly #words: FolderWords;
  /** The paths that have already been requested. */
  readonly #trees: { path: string; tree: Promise<SourceTree> }[] = [];
  #excludes: Promise<string[]> | undefined;
  /** The text of an ignore file that takes precedence over the directory's own. */
  ownIgnore: string | undefined;

  constructor(load: LoadFolder, folder: string, words: FolderWords) {
    this.#load = load;
    this.#folder = folder;
    this.#words = words;
  }

  async holding(path: string): Promise<SourceTree> {
    const wanted = cleaned(path);
    const present = this.#trees.find((each) => each.path === '' || each.path === wanted);
    if (present !== undefined) return present.tree;
    const excludes = await (this.#excludes ??= this.#ignored());
    const { loading, transferring } = this.#words;
    const followPaths = wanted === '' ? [] : [wanted];
    const tree = this.#load(loading, transferring, { name: this.#folder, followPaths, excludes });
    this.#trees.push({ path: wanted, tree });
    return tree;
  }

  async #ignored(): Promise<string[]> {
    const text = this.ownIgnore ?? (await textOf(await this.#ignoreFile(), ignoreFile)) ?? '';
    return readIgnoreFile(text).map(({ text: rule }) => rule);
  }

  #ignoreFile(): Promise<SourceTree> {
    const request = { name: this.#folder, followPaths: [ignoreFile] };
    return this.#load(this.#words.ignoring, 'transferring context:', request);
  }
}

/** Normalizes the path. An empty result means the whole directory. */
function cleaned(path: string): string {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  return parts.includes('..') ? '' : parts.join('/');
}
