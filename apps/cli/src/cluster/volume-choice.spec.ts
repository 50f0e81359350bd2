import type { VolumeBackup } from '#libs/model';
import { expect } from 'chai';
import { chooseForCluster } from './volume-choice.js';

const writer = { id: 'prod', host: '', ancestors: [], sinceMs: 0 };
const sizes = { files: 1, sizeBytes: 1, diskBytes: 1, addedBytes: 1, pauseMs: 1 };

function choose(data: VolumeBackup[], log: VolumeBackup[], limitMs?: number) {
  return chooseForCluster('data', new Map(Object.entries({ data, log })), { writer, limitMs });
}

for (const version of ['0.6', '0.7'])
  describe(`the backup of version ${version} that a restored cluster gets of a volume`, () => {
    const at = (times: readonly number[], more: Partial<VolumeBackup> = {}, volumes = ['data', 'log']) =>
      times.map(
        (atMs): VolumeBackup => ({
          id: `${atMs}`,
          atMs,
          kind: 'files',
          isManual: false,
          labels: {},
          service: 'db',
          ...sizes,
          ...(version === '0.7' && { writer, line: 'prod.1', set: { id: `${atMs}`, volumes } }),
          ...more,
        }),
      );

    for (const [title, other, limitMs, chosen] of [
      ['is the latest', [2, 4, 6], undefined, 6],
      ["is the one before, if the upload of the service's other volume was cut off", [2, 4], undefined, 4],
      ['ignores a volume that was backed up separately', [3, 5], undefined, 6],
      ['ignores a volume without backups', [], undefined, 6],
      ['is not newer than --at', [2, 4, 6], 5, 4],
    ] as const)
      it(title, () => {
        const { backup, warnings } = choose(at([2, 4, 6]), at(other), limitMs)!;
        expect([backup.atMs, warnings.length]).to.deep.equal([chosen, chosen === 6 ? 0 : 1]);
      });

    it('does not exist before the first one', () => {
      expect(() => choose(at([2]), [], 1)).to.throw('no backup that old');
      expect(choose([], at([2]))).to.equal(undefined);
    });

    it('is the latest dump, if the service changed from snapshots to dumps', () => {
      const backups = [...at([2]), ...at([4, 6], { kind: 'command' }, ['data'])];
      expect([undefined, 3].map((limitMs) => choose(backups, at([2]), limitMs)?.backup.atMs)).to.deep.equal([
        6, 2,
      ]);
    });

    it('is the latest, if the label has moved to a service with only this volume', () => {
      expect(
        choose([...at([2]), ...at([4], { service: 'worker' }, ['data'])], at([2]))?.backup.atMs,
      ).to.equal(4);
    });

    it('warns of data loss if the volume had been emptied, until the data is back or the user accepts the loss', () => {
      const backups = [...at([2, 4], { sizeBytes: 20e6 }), ...at([6, 8], { sizeBytes: 0 })];
      const lossAfter = (more: Partial<VolumeBackup>) => choose([...backups, ...at([9], more)], [])?.loss;
      expect(choose(backups, [])?.loss).to.match(/may lack data.*volume restore data --id 4"$/);
      expect(lossAfter({ sizeBytes: 9e6 })).to.contain('--id 4');
      expect(lossAfter({ sizeBytes: 19e6 })).to.equal(undefined);
      expect(lossAfter({ sizeBytes: 0, isAccepted: true })).to.equal(undefined);
    });

    describe('with what the cluster had on record', () => {
      const [large, small, fresh] = [20e6, 1e3, 18e6].map(
        (sizeBytes, index) => at([2 * index + 2], { sizeBytes })[0]!,
      ) as [VolumeBackup, VolumeBackup, VolumeBackup];
      const chooseWith = (backups: VolumeBackup[], record: object) =>
        chooseForCluster('data', new Map([['data', backups]]), { writer, record })!;

      it('warns of no loss that the user has accepted, also after that backup has expired', () => {
        const listing = { atMs: 9, latest: small };
        expect(chooseWith([large, small], { listing }).loss).to.equal(undefined);
        expect(chooseWith([large, small], { listing: { atMs: 3, latest: large } }).doubt?.good.id).to.equal(
          '2',
        );
        expect(chooseWith([large, small], { listing, baseline: large }).doubt?.good.id).to.equal('2');
        expect(
          chooseWith([large, small], { listing, doubt: { kind: 'collapsed', good: large } }).doubt?.good.id,
        ).to.equal('2');
      });

      it('warns of a volume that was created again, although a fresh database is nearly as large', () => {
        const record = { doubt: { kind: 'replaced', good: large } };
        expect(chooseWith([large, fresh], record).loss).to.match(/created again.*--id 2"$/);
        expect(chooseWith([large], record).loss).to.equal(undefined);
        const [first, kept] = ['2', 'kept'].map((id) => ({ ...large, id, parent: '1' })) as [
          VolumeBackup,
          VolumeBackup,
        ];
        const twice = [{ ...large, id: '1', atMs: 1 }, first, kept, fresh];
        expect(chooseWith(twice, record).loss, 'listed twice').to.contain('created again');
        expect(chooseWith([large, { ...fresh, isAccepted: true }], record).loss).to.equal(undefined);
      });
    });

    it('warns of no data loss if the volume has shrunk slowly', () => {
      const backups = [20e6, 10e6, 4e6, 2e6].flatMap((sizeBytes, time) => at([time], { sizeBytes }));
      expect(choose(backups, [])?.loss).to.equal(undefined);
    });

    it("is never another cluster's", () => {
      const staging = at([8], { writer: { id: 'staging', host: '' }, line: 'staging.9' });
      expect(choose([...at([2]), ...staging], [])?.backup.atMs).to.equal(2);
      expect(() => choose(staging, [])).to.throw('enxame volume restore data --line staging.9');
    });
  });

describe("a restored cluster's first backup of a volume", () => {
  it("is compared with its original's last one", () => {
    const restored = { ...writer, id: 'prod-1', ancestors: ['prod'] };
    const [good, emptied] = [writer, restored].map(
      (each, index): VolumeBackup => ({
        id: `${index}`,
        atMs: index,
        kind: 'files',
        isManual: false,
        labels: {},
        ...sizes,
        sizeBytes: index === 0 ? 3e6 : 2,
        writer: each,
        line: `${each.id}.1`,
      }),
    );
    const listed = new Map([['data', [good!, emptied!]]]);
    const record = {
      listing: { atMs: 2, latest: emptied! },
      doubt: { kind: 'collapsed', good: good! },
    } as never;
    for (const more of [{}, { record }])
      expect(chooseForCluster('data', listed, { writer: restored, ...more })?.doubt?.good.id).to.equal(
        good!.id,
      );
  });
});

describe('two volumes that a cluster and its restored copy back up together', () => {
  const restored = { ...writer, id: 'prod-1', ancestors: ['prod'] };
  const made = (atMs: number, volumes = ['data', 'log']): VolumeBackup => ({
    id: `${atMs}`,
    atMs,
    kind: 'files',
    isManual: false,
    labels: {},
    ...sizes,
    writer: atMs < 5 ? writer : restored,
    set: { id: `${atMs}`, volumes },
  });
  const both = (data: VolumeBackup[], log: VolumeBackup[], more: object = {}) =>
    ['data', 'log'].map(
      (name) =>
        chooseForCluster(name, new Map(Object.entries({ data, log })), { writer: restored, ...more })!,
    );

  for (const [title, data, log, expected] of [
    ["get the copy's pair", [made(2), made(6)], [made(2), made(6)], ['6', '6']],
    [
      "get the original's pair, with a report, if the copy's is incomplete",
      [made(2)],
      [made(2), made(6)],
      ['2', '2 gap'],
    ],
    ['are reported if no pair is left', [made(2)], [made(6)], ['2 gap', '6 gap']],
    ['need not match once they have parted', [made(2)], [made(6, ['log'])], ['2', '6']],
  ] as const)
    it(title, () => {
      expect(
        both([...data], [...log]).map(({ backup, gap }) => `${backup.id}${gap ? ' gap' : ''}`),
      ).to.deep.equal(expected);
    });

  it('are reported if another service has a later backup of one, while a service mounts both', () => {
    const [data] = both([made(2)], [made(2), made(6, ['log'])], { companions: ['data', 'log'] });
    expect(data!.gap).to.match(/log was also backed up without data.*restore log --id 2"$/);
  });

  it('are reported also in format 5, which has no sets', () => {
    const old = (atMs: number, service = 'a'): VolumeBackup => ({ ...made(atMs), set: undefined, service });
    const gaps = (...log: VolumeBackup[]) =>
      both([old(2)], log, { companions: ['data', 'log'] }).map(({ gap }) => gap);
    expect(gaps(old(2))).to.deep.equal([undefined, undefined]);
    expect(gaps(old(2), { ...old(6, 'b'), kind: 'command' })).to.deep.equal([undefined, undefined]);
    const [data, log] = gaps(old(2), old(6, 'b'));
    expect(data).to.match(/log was also backed up without data.*restore log --id 2"$/);
    expect(log).to.equal(undefined);
    expect(gaps(old(6, 'b'))[0]).to.contain('has no backup of log from the same instant');
  });

  it("are reported if they hide a service's last dump", () => {
    const dump = (atMs: number, volume: string): VolumeBackup => ({
      ...made(atMs, [volume]),
      kind: 'command',
      service: 'db',
    });
    const gapOf = (holder: string, data: VolumeBackup[], log: VolumeBackup[]) => {
      const listed = new Map([
        ['data', [...data, made(4, ['data'])]],
        ['log', log],
      ]);
      return chooseForCluster('data', listed, { writer, dumpers: [{ service: 'db', holder }] })!.gap;
    };
    expect(gapOf('log', [dump(2, 'data')], [])).to.match(
      /db does not get the dump.*restore data --id 2 --as data-dump"$/,
    );
    expect(gapOf('log', [dump(2, 'data')], [dump(3, 'log')])).to.equal(undefined);
    expect(gapOf('data', [], [])).to.equal('The target has no dump of service db.');
  });

  it("are reported if one has files from before the other's dump", () => {
    const laterDumper = (dumpAtMs: number, service = 'db') => {
      const dump: VolumeBackup = { ...made(dumpAtMs, ['log']), kind: 'command', service };
      const listed = new Map(Object.entries({ data: [made(3, ['data'])], log: [dump] }));
      const dumpers = [{ service: 'db', holder: 'log' }];
      return chooseForCluster('data', listed, { writer, dumpers })!.laterDumper;
    };
    expect([laterDumper(4), laterDumper(2), laterDumper(4, 'other')]).to.deep.equal([
      'db',
      undefined,
      undefined,
    ]);
  });

  it('are reported if the target has lost the latest backup on record', () => {
    const gapOf = (times: number[], more: object) =>
      both(
        times.map((atMs) => made(atMs)),
        times.map((atMs) => made(atMs)),
        more,
      )[0]!.gap;
    for (const record of [{ listing: { latest: made(6) } }, { doubt: { kind: 'vanished', good: made(6) } }]) {
      expect(gapOf([2], { record })).to.match(/target has lost .* of volume data/);
      expect(gapOf([2], { record, limitMs: 3 })).to.equal(undefined);
      expect([6, 8].map((atMs) => gapOf([2, atMs], { record }))).to.deep.equal([undefined, undefined]);
    }
  });
});

describe('two lines of version 0.6 on a target that another cluster uses', () => {
  const backups = [1, 2].map(
    (atMs): VolumeBackup => ({
      id: `${atMs}`,
      atMs,
      volumeCreatedAtMs: atMs,
      kind: 'files',
      isManual: false,
      labels: {},
      ...sizes,
    }),
  );
  const chooseWith = (recordedAtMs: number | undefined, isTargetShared = true) =>
    chooseForCluster('data', new Map([['data', backups]]), { writer, recordedAtMs, isTargetShared })?.backup
      .id;

  it("need the user's choice, unless the state confirms the latest", () => {
    expect(() => chooseWith(1)).to.throw(/--line 0\.6-1" .*on record; .*--line 0\.6-2"/);
    expect(() => chooseWith(undefined)).to.throw('Choose one');
    expect([chooseWith(2), chooseWith(1, false)]).to.deep.equal(['2', '2']);
  });
});
