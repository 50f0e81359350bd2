/** The restic library against real servers. No cluster is needed. */
import {
  hostKeyFingerprint,
  parseTarget,
  Repository,
  withHostKey,
  type ResticError,
  type ResticOptions,
  type Target,
} from '#libs/restic';
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { startS3, startSftp } from '../harness/backup-targets.js';
import { run } from '../harness/cluster.js';

const accessTo = (target: Target) => ({ target, name: 'volumes/data', password: 'right' });
const open = (target: Target, options?: ResticOptions): Repository =>
  new Repository(accessTo(target), options);
const failure = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no failure',
    ({ kind, message }: ResticError) => `${kind}: ${message}`,
  );
const wrongKeys = 'AWS_ACCESS_KEY_ID=backups\nAWS_SECRET_ACCESS_KEY=wrong';

describe('backup targets', () => {
  let directory: string;
  const cleanUps: (() => unknown)[] = [];

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'enxame-restic-'));
  });
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0)) await cleanUp();
    rmSync(directory, { recursive: true });
  });

  async function roundTrip(repository: Repository): Promise<void> {
    mkdirSync(join(directory, 'in'));
    writeFileSync(join(directory, 'in/file'), 'data');
    await repository.ensure();
    const made = await repository.backup({ directory: join(directory, 'in'), tags: ['a'], atMs: 1e12 });
    expect(await repository.snapshots(['a'])).to.deep.equal([
      { ...made, files: 1, bytes: 4, tags: ['a'], atMs: 1e12 },
    ]);
    await repository.restore(made.id, join(directory, 'out'));
    expect(readFileSync(join(directory, 'out/file'), 'utf8')).to.equal('data');
  }

  it('stores in S3, and names wrong credentials and a dead server', async () => {
    const { address, credentialsFile, stop } = await startS3();
    cleanUps.push(stop);
    const repository = open(parseTarget(address, readFileSync(credentialsFile, 'utf8')));
    await roundTrip(repository);
    expect(await failure(open(parseTarget(address, wrongKeys)).ensure())).to.match(/^denied: /);
    await stop();
    expect(await failure(repository.snapshots())).to.match(/^unreachable: .*connection refused/);
  });

  it('stores over SFTP, and refuses another host key', async () => {
    const { address, credentialsFile, hostKeyFile, stop } = await startSftp();
    cleanUps.push(stop);
    const target = await withHostKey(parseTarget(address, readFileSync(credentialsFile, 'utf8')));
    expect((await run('ssh-keygen', ['-lf', `${hostKeyFile}.pub`])).stdout).to.contain(
      ` ${hostKeyFingerprint(target)} `,
    );
    await roundTrip(open(target));
    expect(await failure(withHostKey(parseTarget(address, readFileSync(hostKeyFile, 'utf8'))))).to.match(
      /^denied: /,
    );
    for (const end of ['', '.pub']) writeFileSync(hostKeyFile + end, readFileSync(credentialsFile + end));
    expect(await failure(open(target).snapshots())).to.contain('host key is not the expected one');
  });

  it('stores nothing from a broken stream, with a wrong key, or in a directory that is not mounted', async () => {
    const access = accessTo(parseTarget(directory));
    const repository = new Repository(access);
    await repository.ensure();
    const stdin = Readable.from(
      (function* () {
        // More than the pipe holds, so restic has begun to read.
        for (let count = 0; count < 64; count++) yield Buffer.alloc(65_536);
        throw new Error('the dump failed');
      })(),
    );
    expect(await failure(repository.backup({ stdin, filename: 'dump' }))).to.contain('the dump failed');
    expect(await repository.snapshots()).to.deep.equal([]);
    expect(await failure(new Repository({ ...access, password: 'wrong' }).ensure())).to.match(/^wrong-key: /);
    expect(
      await failure(new Repository({ ...access, marker: join(directory, 'absent') }).ensure()),
    ).to.contain('Mount the same directory');
  });

  it('gives up on a silent server, and dies with its parent', async () => {
    const server = createServer((socket) => socket.resume().on('error', () => undefined));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    cleanUps.push(() => server.close());
    const target = parseTarget(
      `s3:http://127.0.0.1:${(server.address() as AddressInfo).port}/bucket`,
      wrongKeys,
    );
    const script = `import { Repository } from '#libs/restic'; await new Repository(${JSON.stringify(accessTo(target))}).ensure()`;
    const parent = spawn(process.execPath, ['--input-type=module', '-e', script], {
      cwd: import.meta.dirname,
      stdio: 'ignore',
    });
    const [socket] = (await once(server, 'connection')) as [Socket];
    parent.kill('SIGKILL');
    await once(socket, 'close', { signal: AbortSignal.timeout(20_000) });
    expect(await failure(open(target, { silenceMs: 1_000 }).ensure())).to.match(
      /^unreachable: .*no answer within 1 s/,
    );
  });
});
