/** The restic library against real servers. No cluster is needed. */
import {
  damagedSnapshots,
  findDamage,
  hostKeyFingerprint,
  parseTarget,
  prepareReupload,
  probeAccess,
  RecentConnections,
  Repository,
  sharingConnections,
  withHostKey,
  type ResticError,
  type ResticOptions,
  type Target,
} from '#libs/restic';
import { expect } from 'chai';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { restrictS3, s3Policies, startS3, startSftp } from '../harness/backup-targets.js';
import { eventually, run } from '../harness/cluster.js';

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

  it('detects what the credentials permit, and does not treat a refused deletion as done', async () => {
    const s3 = await startS3();
    cleanUps.push(s3.stop);
    const under = async (policy: Parameters<typeof restrictS3>[1]): Promise<Repository> => {
      const { address, credentialsFile, stop } = await restrictS3(s3, policy);
      cleanUps.push(stop);
      return open(parseTarget(address, readFileSync(credentialsFile, 'utf8')));
    };
    const [full, appendOnly] = [await under(() => true), await under(s3Policies.appendOnly)];
    await full.ensure();
    expect(await probeAccess(full)).to.equal('full');
    expect(await probeAccess(await under(s3Policies.readOnly))).to.equal('read-only');
    expect(await probeAccess(appendOnly)).to.equal('append-only');
    const { id } = await appendOnly.backup({ stdin: Readable.from(['data']), filename: 'dump' });
    await appendOnly.setTags(id, ['complete']);
    expect(await appendOnly.snapshots(['complete'])).to.have.length(1);
    expect(await failure(appendOnly.forget([id]))).to.match(/^not-removed: /);
    expect(await failure(probeAccess(await under(s3Policies.noDeleting)))).to.contain(
      "may not delete restic's locks",
    );
  });

  it('finds a missing and a changed file, and names the backups that a new upload cannot repair', async () => {
    const repository = open(parseTarget(directory));
    const store = (data: Buffer) =>
      repository.backup({ stdin: Readable.from([data]), filename: 'dump', force: true });
    const [gone, kept] = [randomBytes(200_000), randomBytes(400_000)];
    await repository.run(['init']);
    const { id } = await store(gone);
    await store(kept);
    const packs = join(directory, 'volumes/data/data');
    const [large = '', small = ''] = readdirSync(packs, { recursive: true, encoding: 'utf8' })
      .map((name) => join(packs, name))
      .sort((a, b) => statSync(b).size - statSync(a).size);
    writeFileSync(large, readFileSync(large).fill(0, 1_000, 1_100));
    expect(await findDamage(repository)).to.equal(undefined);
    rmSync(small);
    expect(await findDamage(repository)).to.deep.include({ brokenPacks: [] });
    await prepareReupload(repository, (await findDamage(repository, 1e8))!);
    await store(kept);
    expect(await damagedSnapshots(repository)).to.deep.equal([id.slice(0, 8)]);
    await repository.forget([id]);
    expect(await findDamage(repository, Infinity)).to.equal(undefined);
  });

  it('tells the lock of an upload from an exclusive one', async () => {
    const repository = open(parseTarget(directory));
    await repository.run(['init']);
    const stdin = new PassThrough();
    const upload = repository.backup({ stdin, filename: 'dump' });
    await eventually('the lock', 120_000, async () =>
      readdirSync(join(directory, 'volumes/data/locks')).some((name) => name.length === 64),
    );
    expect(await repository.locks()).to.deep.equal([{ isExclusive: false }]);
    stdin.end('data');
    await upload;
    // This command locks the repository, and then waits for a password from the pipe.
    execFileSync('mkfifo', [join(directory, 'pipe')]);
    const holder = new AbortController();
    const held = repository.run(['key', 'passwd', '--new-password-file', join(directory, 'pipe')], {
      signal: holder.signal,
      silenceMs: 300_000,
    });
    cleanUps.push(() => (holder.abort(), held.catch(() => undefined)));
    await eventually('the exclusive lock', 120_000, async () => (await repository.locks())[0]?.isExclusive);
  });

  it('stores over SFTP, and refuses another host key', async () => {
    const { address, credentialsFile, hostKeyFile, logins, stop } = await startSftp();
    cleanUps.push(stop);
    const target = await withHostKey(parseTarget(address, readFileSync(credentialsFile, 'utf8')));
    expect((await run('ssh-keygen', ['-lf', `${hostKeyFile}.pub`])).stdout).to.contain(
      ` ${hostKeyFingerprint(target)} `,
    );
    const before = logins();
    await sharingConnections(() => roundTrip(open(target)));
    expect(logins() - before).to.equal(1);
    const recent = new RecentConnections(1_000);
    const list = () => open(target).snapshots();
    for (const isTransfer of [false, false, true, true, false])
      await recent.use(target, list, { isTransfer });
    expect(logins() - before).to.equal(2);
    await recent.use(target, () => recent.use(target, list), { isTransfer: true });
    expect(logins() - before, 'a listing beside a transfer').to.equal(3);
    expect(await failure(withHostKey(parseTarget(address, readFileSync(hostKeyFile, 'utf8'))))).to.match(
      /^denied: /,
    );
    for (const end of ['', '.pub']) writeFileSync(hostKeyFile + end, readFileSync(credentialsFile + end));
    expect(await failure(sharingConnections(() => open(target).snapshots()))).to.contain(
      'host key is not the expected one',
    );
  });

  it('stores nothing from a broken stream, with a wrong key, or in a directory that is not mounted', async () => {
    const access = accessTo(parseTarget(directory));
    const repository = new Repository(access);
    await repository.ensure();
    const stdin = Readable.from(
      (function* () {
        // More than the pipe holds, so that restic has begun to read before the error.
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
