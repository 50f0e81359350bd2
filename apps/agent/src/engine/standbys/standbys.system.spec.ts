import { eventually } from '#libs/concurrency/testing';
import { defaultUnpackProgram } from '#libs/images';
import type { RoundResult } from '#libs/model';
import { createVolumeStore, type VolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import fc from 'fast-check';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { mountHungShare } from '../../../../../libs/files/src/testing/hung-share.js';
import { treeDigest } from '../volumes/tree-digest.js';
import { volumeRoutes } from '../volumes/volume-routes.js';
import { StandbySource } from './standby-source.js';
import { StandbyStore } from './standby-store.js';

const names = ['data', 'files'];
const { signal } = new AbortController();

/** The offsets at which the records of a round begin. */
function recordOffsets(round: Buffer): number[] {
  const offsets: number[] = [];
  for (let at = 0; at < round.length; at += 16 + round.readUInt16LE(at + 2) + round.readUInt32LE(at + 4))
    offsets.push(at);
  return offsets;
}

describe('a standby', function () {
  this.timeout(300_000);
  let root = '';
  let home: VolumeStore;
  let there: VolumeStore;
  let source: StandbySource;
  let store: StandbyStore;
  /** What the volumes' writers do until they are paused. */
  let beforePause: string | (() => Promise<unknown>) = '';
  const folder = (): string => join(there.scratchOf('standbys'), 'one');
  const sh = (script: string, cwd = home.sourceOf('data')): string =>
    execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8', stdio: 'pipe' });
  const failureOf = (work: Promise<unknown>): Promise<string> => work.then(() => 'no failure', String);
  const digests = (pathOf: (name: string) => string) =>
    Promise.all(names.map((name) => treeDigest(pathOf(name), signal)));
  const original = () => digests((name) => home.sourceOf(name));
  const copied = (of = folder()) => digests((name) => join(of, '_data', name));
  const runtime = { list: () => [], kill: async () => undefined };

  function patchState(fields: object): void {
    const file = join(folder(), 'state.json');
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...fields }));
  }

  function connect(): void {
    source?.stop();
    source = new StandbySource({
      volumes: home,
      runtime: {
        ...runtime,
        async freezeWriters(_request, work) {
          await (typeof beforePause === 'string' ? sh(beforePause) : beforePause());
          beforePause = '';
          return { result: await work(signal), pauseMs: 0 };
        },
      },
    });
    store = new StandbyStore({ stateDir: root, volumes: there, runtime });
  }

  /** Returns the round's ID and its bytes. `cutAt` gets their number, and returns how many arrive. */
  async function receive(cutAt = (bytes: number) => bytes): Promise<{ roundId: string; sent: Buffer }> {
    const roundId = randomUUID();
    const limits = { maxPauseMs: 60_000, keepMs: 600_000, isLast: false };
    const request = {
      standbyId: 'one',
      roundId,
      targetId: 'b',
      volumes: names,
      copiedVolumes: {},
      ...limits,
    };
    const offer = await source.offer(request);
    let sent: Buffer = Buffer.alloc(0);
    const open = async (description: Readable | undefined) => {
      const wire = new PassThrough();
      const sending = source.redeem(offer.ticket, 'b')(description, wire, signal);
      let result: RoundResult;
      [sent, result] = await Promise.all([buffer(wire), sending.finally(() => wire.end())]);
      return { input: Readable.from([sent.subarray(0, cutAt(sent.length))]), verdict: () => result };
    };
    await store.receive('one', { ...offer, roundId, open }, signal);
    return { roundId, sent };
  }

  async function round(): Promise<Buffer> {
    const { roundId, sent } = await receive();
    await store.commit('one', roundId);
    expect(await copied()).to.deep.equal(await original());
    return sent;
  }

  /** A line of the sender's /proc/PID/FILE, as a number. */
  function senderFigure(file: string, key: string): number {
    const read = (pid: string, name: string): string => {
      try {
        return readFileSync(`/proc/${pid}/${name}`, 'utf8');
      } catch {
        return '';
      }
    };
    const pid = readdirSync('/proc').find((each) => read(each, 'cmdline').includes(home.sourceOf('files')));
    return Number(new RegExp(`${key}:\\s*(\\d+)`).exec(read(pid!, file))![1]);
  }

  const untilSettled = (file: string) =>
    eventually(
      'a ctime that the sender trusts',
      20_000,
      async () => Date.now() - statSync(join(home.sourceOf('data'), file)).ctimeMs > 4_100,
    );

  async function startAfresh(homeDisk = root): Promise<void> {
    const volumesOfNode = async (disk = root): Promise<VolumeStore> => {
      const stateDir = mkdtempSync(join(disk, 'node-'));
      const volumes = createVolumeStore({ stateDir, nowMs: Date.now, usedBy: () => [] });
      await volumes.start();
      return volumes;
    };
    [home, there] = [await volumesOfNode(homeDisk), await volumesOfNode()];
    for (const name of names) await home.create({ name, labels: { of: name } });
    sh('mkdir -p d/e; head -c 2M /dev/urandom > a; echo b > b; echo photo > ../../files/_data/photo');
    connect();
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'enxame-standby-'));
    return startAfresh();
  });

  afterEach(() => {
    source.stop();
    rmSync(root, { recursive: true, force: true });
  });

  for (const free of ['0', '6M'])
    it(`gets its rounds from a home with ${free} bytes free`, async () => {
      const disk = mkdtempSync(join(root, 'disk-'));
      sh(`mount -t tmpfs -o size=40m none ${disk}`);
      try {
        await startAfresh(disk);
        sh(
          `head -c 16M /dev/zero > big; head -c 40M /dev/zero > ${disk}/filler || truncate -s -${free} ${disk}/filler`,
        );
        for (let count = 0; count < 2; count++) {
          beforePause = 'dd if=/dev/urandom of=big bs=1M count=16 conv=notrunc';
          await round();
        }
      } finally {
        sh(`umount -l ${disk}`, root);
      }
    });

  for (const kind of ['-o bind,ro ../../files', '-t tmpfs none'])
    it(`goes on after "mount ${kind}" in its volume has been undone`, async () => {
      sh(`mkdir import; mount ${kind} import`);
      await round().finally(() => sh('umount -l import'));
      await round();
    });

  // The sleep is needed because a round flushes only files that have not changed for three seconds.
  it("leaves a disk's write error for the database's own fsync", async () => {
    const disk = home.sourceOf('data');
    sh(
      'mkdir pool; mount -t tmpfs -o size=12m none pool; mkfs.ext4 -qF -O ^has_journal pool/image 100M',
      root,
    );
    try {
      sh(`mount -o loop pool/image ${disk}; head -c 20M /dev/urandom > ${disk}/rows; sleep 5`, root);
      expect(await failureOf(round())).to.include('cannot write "rows"');
      sh('mount -o remount,size=200m pool', root);
      expect(() => sh('sync rows')).to.throw('error syncing');
    } finally {
      sh(`umount -l ${disk} pool`, root);
    }
  });

  it('gives up a round when a share in a volume hangs, and goes on once that is gone', async () => {
    sh('mkdir nas; echo one > rows');
    let unmount = (): void => undefined;
    beforePause = async () => (unmount = mountHungShare(join(home.sourceOf('data'), 'nas')));
    try {
      expect(await failureOf(round())).to.include('nas does not answer');
      expect(await home.sizeOf('data')).to.equal(undefined);
      expect(await failureOf(home.remove('data'))).to.include('Unmount it first');
    } finally {
      unmount();
    }
    beforePause = '';
    await round();
    expect(await copied()).to.deep.equal(await original());
  });

  it('takes no round on another mount than that of the volumes', async () => {
    const directory = there.scratchOf('standbys');
    await round();
    sh(`mount --bind ${directory} ${directory}`);
    expect(await failureOf(round()).finally(() => sh(`umount -l ${directory}`))).to.include(
      'cannot be promoted',
    );
  });

  it('gives one volume away, which later rounds leave alone', async () => {
    sh('echo old > rows');
    await round();
    for (let count = 0; count < 2; count++) await store.keep('one', '-kept', 'data');
    sh('echo new > rows');
    await round();
    await store.promote('one', names);
    expect(['data-kept', 'data'].map((name) => sh('cat rows', there.sourceOf(name)))).to.deep.equal([
      'old\n',
      'new\n',
    ]);
  });

  for (const path of ['', '/wal'])
    it(`is not overwritten once the disk at _data${path} is unmounted or replaced`, async () => {
      const disk = home.sourceOf('data') + path;
      sh(`mkdir -p ${disk} first; mount --bind first ${disk}; echo row > ${disk}/rows`, root);
      await round().finally(() => sh(`umount -l ${disk}`, root));
      expect(await failureOf(round())).to.include('no longer mounted');
      sh(`mount -t tmpfs none ${disk}`, root);
      expect(await failureOf(round()).finally(() => sh(`umount -l ${disk}`, root))).to.include(
        'no longer mounted',
      );
      expect(readFileSync(join(folder(), '_data/data', path, 'rows'), 'utf8')).to.equal('row\n');
    });

  it('counts its age from the last round that was committed', async () => {
    await round();
    const committedAtMs = performance.now();
    await receive();
    for (const isCounted of [true, false]) {
      const [sinceMs, age] = [performance.now() - committedAtMs, await store.ageOf('one')];
      expect([age.ageMs > sinceMs, age.isCounted]).to.deep.equal([true, isCounted]);
      connect();
    }
  });

  it('counts as old as its volumes if its time is from a clock that was ahead', async () => {
    await round();
    patchState({ copiedAtMs: Date.now() + 600_000 });
    connect();
    const volumeAgeMs = Date.now() - home.get('data')!.createdAtMs;
    expect((await store.ageOf('one')).ageMs).to.be.within(volumeAgeMs, volumeAgeMs + 60_000);
  });

  it('awaits the reboot of its source even after its own, until the next renewal', async () => {
    const takeOver = () => store.revokeLease('one', { isAutomatic: true });
    await round();
    await store.renewLease('one', 'reboot');
    connect();
    expect(takeOver).to.throw('has announced a reboot');
    await store.renewLease('one');
    connect();
    expect(takeOver()).to.be.above(0);
  });

  it('awaits a source that is switched off only if its own machine shuts down too', async () => {
    const takeOver = () => (connect(), store.revokeLease('one', { isAutomatic: true }));
    await round();
    await store.renewLease('one', 'poweroff');
    expect(takeOver()).to.be.above(0);
    connect();
    await store.beforeShutdown();
    await store.renewLease('one', 'poweroff');
    expect(takeOver).to.throw('nothing is lost');
  });

  it('is not listed as a volume until promoted, and then has all volumes as of the pause', async () => {
    sh('ln b link; ln -s /etc absolute; mkfifo pipe; truncate -s 64M sparse; chown 999 . a; chmod 4750 a');
    beforePause = 'echo last >> b; echo last > ../../files/_data/new';
    await round();
    const atPause = await original();
    sh('echo lost >> b');
    await there.start();
    expect(there.list()).to.deep.equal([]);
    await store.promote('one', names);
    await store.promote('one', names);
    expect(await digests((name) => there.sourceOf(name))).to.deep.equal(atPause);
    expect(there.list().map(({ labels }) => labels)).to.deep.equal([{ of: 'data' }, { of: 'files' }]);
    expect(sh('stat -c "%h %b" a sparse', there.sourceOf('data'))).to.match(/^1 \d+\n1 0\n$/);
    expect(await failureOf(receive())).to.contain('promoted already');
  });

  it('gets only the changed pages, also after a rename, a restart and a change of direction', async () => {
    const change = 'head -c 8 /dev/urandom | dd of=table bs=1 seek=1000000 conv=notrunc';
    await round();
    sh(`mv a table; ${change}`);
    expect((await round()).length).to.be.within(8_192, 16_000);
    connect();
    sh(change);
    expect((await round()).length).to.be.within(8_192, 16_000);

    await store.promote('one', names);
    [home, there] = [there, home];
    connect();
    await store.takeOver('one', there.list());
    expect(there.list()).to.deep.equal([]);
    sh(change);
    expect((await round()).length).to.be.within(8_192, 16_000);
  });

  for (const damage of ['rm a', ': > b', 'echo c > b', 'mv b d', 'chmod 0 d', 'rm -r ../../_data'])
    it(`is repaired, and not promoted until then, after "${damage}" in its copy`, async () => {
      const spoil = () => sh(damage, join(folder(), '_data', 'data'));
      await round();
      spoil();
      expect(await failureOf(store.promote('one', names))).to.contain('changed or removed files');
      await round();
      const { roundId } = await receive();
      spoil();
      expect(await failureOf(store.commit('one', roundId))).to.contain('changed or removed files');
      await round();
      await store.promote('one', names);
    });

  it('is found damaged or missing between rounds', async () => {
    const seen = [];
    await round();
    for (const script of ['true', 'rm _data/data/b', 'rm -r ./*']) {
      sh(script, folder());
      seen.push(await store.isWhole('one'));
    }
    expect(seen).to.deep.equal([true, false, false]);
  });

  it('names the cause if it cannot be listed', async () => {
    await round();
    sh('rm -r _data; ln -s _data _data', folder());
    expect(await failureOf(store.isWhole('one'))).to.match(/symbolic links|Not a directory/);
  });

  it('is not promoted if a disk has brought back an earlier one, until the next round', async () => {
    await round();
    sh(`cp -a ${folder()} ${root}/earlier; echo later > later`);
    await round();
    sh(`rm -r ${folder()}; mv ${root}/earlier ${folder()}`);
    connect();
    expect(await store.isWhole('one')).to.equal(false);
    expect(await failureOf(store.promote('one', names))).to.contain('has an older one');
    await round();
    expect(await store.isWhole('one')).to.equal(true);
  });

  it('is reported while each round finds it changed', async () => {
    const seen = [];
    await round();
    for (const script of ['touch x', 'touch y', 'true']) {
      sh(script, join(folder(), '_data', 'data'));
      await round();
      seen.push(store.keepsChanging('one'));
    }
    expect(seen).to.deep.equal([false, true, false]);
  });

  it('is not made of a volume that a program or a mount still uses, or that has changed', async () => {
    const takeOver = () =>
      failureOf(new StandbyStore({ stateDir: root, volumes: home, runtime }).takeOver('two', home.list()));
    const fd = openSync(join(home.sourceOf('data'), 'log'), 'w');
    expect(await takeOver().finally(() => closeSync(fd))).to.contain('still uses');
    sh(`mkdir ${root}/export; mount --bind . ${root}/export`);
    expect(await takeOver().finally(() => sh('umount -l export', root))).to.contain('still uses');
    const limits = { maxPauseMs: 1, keepMs: 1, isLast: true, copiedVolumes: {} };
    const seal = () =>
      source.offer({ standbyId: 'one', roundId: 'last', targetId: 'b', volumes: names, ...limits });
    await seal();
    sh('sleep 0.05; touch -d 2001-01-01 late');
    expect(await takeOver()).to.contain('changed volume data after the last round');
    await seal();
    expect(await takeOver()).to.equal('no failure');
    expect(home.hasLeft('data')).to.equal(true);
    await home.create({ name: 'data' });
    await home.remove('data');
    expect(home.hasLeft('data')).to.equal(false);
  });

  it('is repaired if it loses a file in a crash, before its journal is applied', async () => {
    await round();
    await untilSettled('b');
    await round();
    patchState({ roundId: (await receive()).roundId, hasJournal: true });
    sh('rm _data/data/b', folder());
    await round();
  });

  it('stays whole without its numbered links', async () => {
    await round();
    sh('rm numbered/*', folder());
    sh('echo x | dd of=a conv=notrunc');
    await round();
    sh('rm -r numbered', folder());
    await store.promote('one', names);
    expect(await digests((name) => there.sourceOf(name))).to.deep.equal(await original());
  });

  it('promotes a copy that is stored without an outline', async () => {
    await round();
    patchState({ outline: undefined });
    await store.promote('one', names);
    expect(await digests((name) => there.sourceOf(name))).to.deep.equal(await original());
  });

  it('reads and sends under 1% of unchanged volumes, and needs no more memory for more files', async () => {
    await round();
    const smallKb = senderFigure('status', 'RssAnon');
    sh('seq 8000 | (cd d; xargs touch); head -c 32M /dev/urandom > large');
    await untilSettled('large');
    await store.commit('one', (await receive()).roundId);
    const readBefore = senderFigure('io', 'rchar');
    expect((await receive()).sent.length).to.be.below(2_000);
    expect(senderFigure('io', 'rchar') - readBefore).to.be.below(2_000);
    expect(senderFigure('status', 'RssAnon') - smallKb).to.be.below(500);
  });

  it('notices a write through mmap to a page that was dirty during the last pause', async () => {
    const script =
      'import mmap; f = open("b", "r+b"); m = mmap.mmap(f.fileno(), 0); m[0] = 1; print(); input(); m[0] = 2';
    let writer!: ReturnType<typeof spawn>;
    beforePause = async () => {
      writer = spawn('python3', ['-uc', script], { cwd: home.sourceOf('data') });
      await once(writer.stdout!, 'data');
      await untilSettled('b');
    };
    await round();
    await Promise.all([once(writer, 'exit'), writer.stdin!.end('\n')]);
    await round();
  });

  it('cannot be promoted before its first round is committed, and does not send again what has arrived', async () => {
    expect(await failureOf(receive((bytes) => bytes - 1))).to.contain('interrupted');
    expect(await failureOf(store.promote('one', names))).to.contain('no complete copy');
    const { roundId, sent } = await receive();
    expect(sent.length).to.be.below(16_000);
    expect(await failureOf(store.promote('one', names))).to.contain('no complete copy');
    expect(await failureOf(store.commit('one', roundId))).to.contain('interrupted');
  });

  it('keeps the previous copy if a round is cut at any point, or is never committed', async () => {
    await round();
    const before = await copied();
    sh('echo new > b; rm a; echo new > ../../files/_data/photo');
    for (const share of [0, 0.01, 0.3, 0.5, 0.8, 0.9999]) {
      expect(await failureOf(receive((bytes) => Math.floor(bytes * share)))).to.contain('interrupted');
      expect(await copied()).to.deep.equal(before);
    }
    await receive();
    connect();
    await store.promote('one', names);
    expect(await digests((name) => there.sourceOf(name))).to.deep.equal(before);
  });

  it('can be kept as ordinary volumes, which outlast its removal', async () => {
    await round();
    for (let attempt = 0; attempt < 2; attempt++) await store.keep('one', '-old');
    await store.discard('one');
    await store.keep('one', '-old');
    expect(there.list().map(({ name }) => name)).to.deep.equal(['data-old', 'files-old']);
    expect(await digests((name) => there.sourceOf(`${name}-old`))).to.deep.equal(await original());
  });

  it('becomes volumes by a prune of all named volumes on a node that has left its cluster', async () => {
    await round();
    const isLeftAfter = async (isAlone: boolean, filters: object): Promise<boolean> => {
      const cluster = { neededVolumes: async () => [], isAlone: () => isAlone };
      const deps = { volumes: there, runtime, cluster, standbys: store, notify: () => undefined };
      const request = { query: new URLSearchParams({ filters: JSON.stringify(filters) }), version: [1, 52] };
      await volumeRoutes({ ...deps, removeContainer: async () => undefined })
        .find(({ path }) => path === '/volumes/prune')!
        .handler(request as never, { json: () => undefined } as never);
      return existsSync(folder());
    };
    const all = { all: ['true'] };
    expect(await isLeftAfter(false, all)).to.equal(true);
    expect(await isLeftAfter(true, {})).to.equal(true);
    expect(await isLeftAfter(true, { ...all, 'label!': ['keep'] })).to.equal(true);
    for (let prune = 0; prune < 2; prune++) expect(await isLeftAfter(true, all)).to.equal(false);
    const kept = (name: string) => there.list().find((each) => each.name.startsWith(`${name}-standby-`))!;
    expect(await digests((name) => kept(name).source)).to.deep.equal(await original());
  });

  it('finishes a committed round before it is promoted', async () => {
    await round();
    sh('echo new > b; mv a d/a; echo new > ../../files/_data/photo');
    const { sent } = await receive();
    // The node loses power after the commit, in the middle of the journal.
    const state = JSON.parse(readFileSync(join(folder(), 'state.json'), 'utf8')) as object;
    writeFileSync(join(folder(), 'state.json'), JSON.stringify({ ...state, hasJournal: true }));
    spawnSync(defaultUnpackProgram(), ['apply', folder()], { input: sent.subarray(0, 200) });
    connect();
    await store.promote('one', names);
    expect(await digests((name) => there.sourceOf(name))).to.deep.equal(await original());
  });

  it('is the same after any changes, wherever its journal is interrupted and applied again', async () => {
    const path = fc.constantFrom('a', 'b', 'c', 'd', 'd/a', 'd/e', 'd/e/a');
    const size = fc.constantFrom(0, 5, 9_000, 1_048_576, 1_100_001);
    const change = fc
      .tuple(path, path, size)
      .chain(([one, other, bytes]) =>
        fc.constantFrom(
          `head -c ${bytes} /dev/urandom > ${one}`,
          `echo x | dd of=${one} bs=1 seek=${bytes} conv=notrunc`,
          `truncate -s ${bytes} ${one}`,
          `rm -rf ${one}; mkdir -p ${one}`,
          `rm -rf ${one}; ln -s nowhere ${one}`,
          `rm -rf ${one}`,
          `mv ${one} ${other}`,
          `mv a tmp; mv ${one} a; mv tmp ${one}`,
          `ln -f ${one} ${other}`,
          `chown -h ${bytes} ${one}`,
        ),
      );
    const script = fc.array(change, { minLength: 3 }).map((lines) => `set +e; ${lines.join('; ')}; true`);
    const step = fc.record({ live: script, paused: script, restarts: fc.boolean(), cut: fc.nat() });
    const property = fc.asyncProperty(fc.array(step, { minLength: 2, maxLength: 3 }), async (steps) => {
      await startAfresh();
      await round();
      for (const { live, paused, restarts, cut } of steps) {
        if (restarts) connect();
        sh(live);
        beforePause = paused;
        const { roundId, sent } = await receive();
        const offsets = [...recordOffsets(sent), sent.length];
        // Half of the journals are applied in full first, which is the hardest case for applying them again.
        const input = cut % 2 === 0 ? sent : sent.subarray(0, offsets[cut % offsets.length]);
        patchState({ roundId, hasJournal: true });
        spawnSync(defaultUnpackProgram(), ['apply', folder()], { input });
        // Any use of the copy first applies a committed journal.
        expect(await failureOf(store.promote('one', ['other']))).to.contain('no complete copy');
        expect(await copied()).to.deep.equal(await original());
      }
    });
    await fc.assert(property, {
      seed: 48,
      numRuns: Number(process.env['ENXAME_RUNS'] ?? 8),
      endOnFailure: true,
    });
  });

  it('is not overwritten by a volume that was removed and created empty', async () => {
    await round();
    const request = {
      standbyId: 'one',
      roundId: 'next',
      targetId: 'b',
      maxPauseMs: 1,
      keepMs: 1,
      isLast: false,
    };
    const copiedVolumes = { data: home.get('data')!.createdAtMs };
    await home.remove('data');
    await home.create({ name: 'data' });
    expect(await failureOf(source.offer({ ...request, volumes: names, copiedVolumes }))).to.contain(
      'is empty now',
    );
  });
});
