/** A Compose project on disk, and `enxame deploy` run inside it. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { enxameMain, type CommandResult } from './cluster.js';

export class ProjectDirectory {
  readonly path = mkdtempSync(join(tmpdir(), 'enxame-project-'));
  /** The `enxame.js` to run. */
  program = enxameMain;

  /** `environment` selects the cluster. */
  constructor(public environment: Record<string, string>) {}

  write(files: Record<string, string>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.path, name)), { recursive: true });
      writeFileSync(join(this.path, name), content);
    }
  }

  edit(name: string, from: string, to: string): void {
    const content = readFileSync(join(this.path, name), 'utf8');
    if (!content.includes(from)) throw new Error(`${name} does not contain ${from}`);
    this.write({ [name]: content.replace(from, to) });
  }

  start(...options: string[]): ChildProcessWithoutNullStreams {
    const env = { ...process.env, ...this.environment };
    return spawn(process.execPath, [this.program, 'deploy', ...options], {
      cwd: this.path,
      env,
      timeout: 300_000,
    });
  }

  async tryDeploy(...options: string[]): Promise<CommandResult> {
    const child = this.start(...options);
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ]);
    return { code: code as number, stdout, stderr };
  }

  /** Returns the command's stdout. Throws if the command fails. */
  async deploy(...options: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.tryDeploy(...options);
    if (code !== 0) throw new Error(`enxame deploy exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
