/** A real PostgreSQL named `db` on the pinned volume `data`, in a cluster whose backup target is a directory. */
import { expect } from 'chai';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  enxameMain,
  readProcessFile,
  run,
  type CommandResult,
  type TestCluster,
} from '../harness/cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from '../harness/postgres.js';

export interface BackupState {
  volume: string;
  running?: string;
  lastBackup?: { at: string };
  failure?: { error: string };
}

export class BackedUpDatabase {
  directory = '';
  client!: RecordingClient;

  /** The database runs on `node`. */
  constructor(
    readonly cluster: TestCluster,
    readonly node: number,
  ) {}

  get target(): string {
    return join(this.directory, 'target');
  }

  async start(): Promise<void> {
    const { cluster, node } = this;
    this.directory = mkdtempSync(join(tmpdir(), 'enxame-volume-backups-'));
    await cluster.up();
    writeFileSync(join(this.directory, 'image.tar'), postgresRoot());
    const script = `docker import ${postgresChanges} image.tar enxame/postgres:1
      docker node update --label-add db=yes node-${node}
      docker service create -d --no-resolve-image --name db --constraint node.labels.db==yes --restart-delay 0s \\
        --label enxame.volumes=pinned --mount source=data,target=/data --publish mode=host,published=5432,target=5432 \\
        --health-cmd '/usr/lib/postgresql/*/bin/pg_isready -h /tmp' --health-interval 1s --health-retries 200 enxame/postgres:1`;
    const created = await run('sh', ['-ec', `cd ${this.directory}; ${script}`], {
      env: cluster.dockerEnvironment(),
    });
    expect(created.code, created.stderr).to.equal(0);
    await cluster.allRunning('db', 1, 200_000);
    this.client = this.clientOn(node);
  }

  async end(): Promise<void> {
    await this.client?.stop();
    await this.cluster.end();
    rmSync(this.directory, { recursive: true, force: true });
  }

  clientOn(node: number): RecordingClient {
    return new RecordingClient(this.cluster.addressOf(node), (program, ...args) => run(program, args));
  }

  /** Returns the standard output. */
  async enxame(words: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryEnxame(words);
    expect(code, `enxame ${words}: ${stdout}${stderr}`).to.equal(0);
    return stdout;
  }

  /** Runs a command that must exit with 1, and returns its error message. */
  async refused(words: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryEnxame(words);
    expect(code, `enxame ${words}: ${stdout}${stderr}`).to.equal(1);
    return stderr;
  }

  tryEnxame(words: string): Promise<CommandResult> {
    return run(process.execPath, [enxameMain, ...words.split(' ')], {
      env: this.cluster.dockerEnvironment(),
      timeoutMs: 400_000,
    });
  }

  label(change: 'add' | 'rm', ...labels: string[]): Promise<string> {
    return this.cluster.docker([
      'service',
      'update',
      '-d',
      '--no-resolve-image',
      ...labels.map((label) => `--label-${change}=${label}`),
      'db',
    ]);
  }

  async backups(volume = 'data'): Promise<{ id: string; at: string; kind: string; sizeBytes: number }[]> {
    return (JSON.parse(await this.enxame(`volume backups ${volume} --json`)) as { backups: [] }).backups;
  }

  async state(name = 'data'): Promise<BackupState> {
    const { body } = await this.cluster.ask<{ volumes: BackupState[] }>(
      1,
      'GET',
      '/enxame/v1/volume-backups',
    );
    return body.volumes.find(({ volume }) => volume === name)!;
  }

  pathOf(volume: string, node = this.node): Promise<string> {
    return this.cluster.docker(['volume', 'inspect', '-f', '{{.Mountpoint}}', volume], { node });
  }

  resticPid(): number {
    const parent = `PPid:\t${this.cluster.agentPid(this.node)}\n`;
    const pid = readdirSync('/proc')
      .map(Number)
      .find(
        (each) =>
          readProcessFile(each, 'status').includes(parent) && readProcessFile(each, 'comm') === 'restic\n',
      );
    if (pid === undefined) throw new Error('the agent runs no restic');
    return pid;
  }

  /** Runs restic as the manual describes it. */
  async restic(...args: string[]): Promise<string> {
    const env = {
      RESTIC_PASSWORD: (await this.enxame('backup key volumes/data')).trim(),
      RESTIC_REPOSITORY: `${this.target}/volumes/data`,
    };
    const { code, stdout, stderr } = await run(
      join(enxameMain, '../../../build/tools/bin/restic'),
      ['--no-cache', ...args],
      { env },
    );
    expect(code, stderr).to.equal(0);
    return stdout;
  }
}
