/** The files of an image made of this machine's programs, so that tests need no registry. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';

export class ImageRoot {
  readonly #root = mkdtempSync(join(tmpdir(), 'enxame-image-'));
  readonly #owned: string[] = [];
  readonly #uid: number;

  /** Starts with busybox, `/tmp` and one user besides root. */
  constructor(user: string, uid: number) {
    this.#uid = uid;
    this.copy('/bin/busybox');
    for (const command of execFileSync('/bin/busybox', ['--list'], { encoding: 'utf8' }).trim().split('\n'))
      if (command !== 'busybox') symlinkSync('busybox', join(this.#root, 'bin', command));
    this.write('/etc/passwd', `root:x:0:0::/:/bin/sh\n${user}:x:${uid}:${uid}::/tmp:/bin/sh\n`);
    this.write('/etc/group', `root:x:0:\n${user}:x:${uid}:\n`);
    mkdirSync(join(this.#root, 'tmp'));
  }

  copy(source: string, target = source): this {
    // With a link as the source, Node.js 24.16 refuses to overwrite the earlier copy of a library.
    cpSync(realpathSync(source), join(this.#root, target), { recursive: true, dereference: true });
    return this;
  }

  /** Copies programs with their libraries. `unpacked` is where their packages were unpacked. */
  programs(paths: readonly string[], unpacked = ''): this {
    const LD_LIBRARY_PATH = ['usr/lib', 'lib']
      .map((path) => join('/', unpacked, path, 'x86_64-linux-gnu'))
      .join(':');
    const sources = paths.map((path) => unpacked + path);
    const listed = execFileSync('ldd', sources, {
      encoding: 'utf8',
      env: { ...process.env, LD_LIBRARY_PATH },
    });
    const libraries = Array.from(
      listed.matchAll(/(\/\S+) \(0x/g),
      ([, path = '']) => [basename(path), path] as const,
    );
    for (const source of [...sources, ...new Map(libraries).values()])
      this.copy(source, source.replace(unpacked, ''));
    return this;
  }

  /** A text that starts with `#!` becomes executable. */
  write(path: string, text: string): this {
    mkdirSync(dirname(join(this.#root, path)), { recursive: true });
    writeFileSync(join(this.#root, path), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
    return this;
  }

  /** Creates an empty directory that the user owns. */
  home(path: string): this {
    mkdirSync(join(this.#root, path), { recursive: true });
    this.#owned.push(`.${path}`);
    return this;
  }

  /** Returns the tar archive for `docker import`, and removes the files. */
  pack(): Buffer {
    try {
      const script = `chmod -R a+rX . && chmod 1777 tmp && for path; do chown ${this.#uid}:${this.#uid} "$path"; done`;
      execFileSync('sh', ['-c', script, 'sh', ...this.#owned], { cwd: this.#root });
      return execFileSync('tar', ['-c', '-C', this.#root, '.'], { maxBuffer: 2 ** 29 });
    } finally {
      rmSync(this.#root, { recursive: true, force: true });
    }
  }
}
