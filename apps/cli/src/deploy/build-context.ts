/** A build context on this machine: selects the files to send, hashes them and archives them. */
import { ComposeError, type Build } from '#libs/compose';
import {
  isIgnored,
  mayKeepBelow,
  readIgnoreFile,
  tarEnd,
  tarFile,
  tarHeader,
  tarPadding,
} from '#libs/images/build-context';
import { describeError } from '#libs/model';
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { diskFiles } from './read-project.js';

/** The Dockerfile is sent under a separate name, because it may be inline, ignored or outside the context. */
export const sentDockerfile = '.enxame.Dockerfile';
const ignoreFile = '.dockerignore';
const smallFileBytes = 1024 * 1024;

interface Entry {
  name: string;
  type: 'file' | 'folder' | 'symlink';
  mode: number;
  sizeBytes: number;
  mtimeSeconds: number;
  link?: string;
  /** Of the content when it was first read. A build must send what was hashed and planned. */
  digest?: string;
}

export class BuildContext {
  readonly #build: Build;
  readonly #dockerfile: string;
  readonly #entries: Entry[] = [];

  /** Throws a `ComposeError` that points to the build's line in the Compose file. */
  static read(build: Build): BuildContext {
    try {
      return new BuildContext(build);
    } catch (error) {
      throw new ComposeError(build.at, `cannot build ${build.title}: ${describeError(error)}`);
    }
  }

  private constructor(build: Build) {
    const { context, dockerfile, dockerfileText } = build;
    this.#build = build;
    if (diskFiles.stat(context)?.kind !== 'directory')
      throw new Error('the build context is missing or is not a directory');
    const names = dockerfile === 'Dockerfile' ? [dockerfile, 'dockerfile'] : [dockerfile];
    const path = names.map((name) => resolve(context, name)).find(existsSync);
    if (dockerfileText === undefined && path === undefined)
      throw new Error(`the build context has no ${dockerfile}`);
    this.#dockerfile = dockerfileText ?? diskFiles.text(path as string);
    const ignore = [...(path ? [`${path}${ignoreFile}`] : []), join(context, ignoreFile)].find(existsSync);
    this.#walk('', readIgnoreFile(ignore === undefined ? '' : diskFiles.text(ignore)));
  }

  get sizeBytes(): number {
    return this.#entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /**
   * Ignores timestamps and the permissions of group and others, so that every checkout of a commit has the same hash.
   */
  async hash(): Promise<string> {
    const hash = createHash('sha256').update(JSON.stringify(this.#dockerfile));
    for (const entry of this.#entries) {
      hash.update(JSON.stringify([entry.name, entry.type, entry.mode & 0o700, entry.sizeBytes, entry.link]));
      for await (const chunk of this.#content(entry)) hash.update(chunk);
    }
    return hash.digest('hex');
  }

  async *archive(): AsyncGenerator<Buffer> {
    yield tarFile(sentDockerfile, Buffer.from(this.#dockerfile));
    // The files are already filtered. This .dockerignore only hides itself and the sent Dockerfile from the build.
    yield tarFile(ignoreFile, Buffer.from(`${sentDockerfile}\n${ignoreFile}\n`));
    for (const entry of this.#entries) {
      yield tarHeader(entry);
      yield* this.#content(entry);
      if (entry.sizeBytes > 0) yield tarPadding(entry.sizeBytes);
    }
    yield tarEnd;
  }

  async *#content(entry: Entry): AsyncGenerator<Buffer> {
    const { name, sizeBytes } = entry;
    if (sizeBytes === 0) return;
    const path = join(this.#build.context, name);
    const hash = createHash('sha256');
    let rest = sizeBytes;
    try {
      for await (const chunk of sizeBytes < smallFileBytes ? [readFileSync(path)] : createReadStream(path)) {
        rest -= (chunk as Buffer).length;
        if (rest < 0) break;
        hash.update(chunk as Buffer);
        yield chunk as Buffer;
      }
      const digest = hash.digest('base64');
      if (rest !== 0 || digest !== (entry.digest ??= digest))
        throw new Error(`${name} has changed since the command started. Run it again`);
    } catch (error) {
      throw new ComposeError(this.#build.at, `cannot build ${this.#build.title}: ${describeError(error)}`);
    }
  }

  #walk(directory: string, rules: ReturnType<typeof readIgnoreFile>): void {
    for (const child of readdirSync(join(this.#build.context, directory)).sort()) {
      const name = directory === '' ? child : `${directory}/${child}`;
      const isLeftOut = isIgnored(rules, name) || name === ignoreFile || name === sentDockerfile;
      if (isLeftOut && !mayKeepBelow(rules, name)) continue;
      const path = join(this.#build.context, name);
      const stats = lstatSync(path);
      // Windows has no execute permission, so the docker CLI gives it to every file there.
      const mode = process.platform === 'win32' ? 0o755 : stats.mode & 0o7777;
      const entry = { name, mode, sizeBytes: 0, mtimeSeconds: Math.floor(stats.mtimeMs / 1_000) };
      if (stats.isDirectory()) {
        const count = this.#entries.push({ ...entry, type: 'folder' });
        this.#walk(name, rules);
        if (isLeftOut && this.#entries.length === count) this.#entries.pop();
      } else if (isLeftOut) continue;
      else if (stats.isFile()) this.#entries.push({ ...entry, type: 'file', sizeBytes: stats.size });
      else if (stats.isSymbolicLink())
        this.#entries.push({ ...entry, type: 'symlink', link: readlinkSync(path) });
    }
  }
}
