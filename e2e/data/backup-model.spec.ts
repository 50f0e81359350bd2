/**
 * Two clusters use one backup target, through seeded runs of backups, restores, rehearsals, total losses, emptied volumes, deleted objects
 * and jumps of their clocks. The checker knows who wrote what. Damage inside a repository is restic's, and tested in `backup-targets.e2e.ts`.
 */
import { nextSequence, writerOf, type Cluster, type Retention, type VolumeBackup } from '#libs/model';
import { expiredStates, type StateSnapshot } from '#libs/restic';
import { expect } from 'chai';
import fc from 'fast-check';
import { today, version06, type Member, type Rules } from './backup-rules.js';

const hourMs = 3_600_000;
const fullBytes = 20_000_000;
const retentions: Retention[] = [{ last: 1 }, { last: 2 }, { daily: 7 }, { hourly: 24, daily: 7 }];
const actions = [
  ...([
    'backUp',
    'backUp',
    'backUp',
    'backUp',
    'backUpByHand',
    'restore',
    'restoreEarlier',
    'empty',
    'replace',
  ] as const),
  ...([
    'attach',
    'tryRestore',
    'rehearse',
    'loseAll',
    'deleteLatest',
    'deleteRepository',
    'jumpClock',
  ] as const),
];
const faults = {
  crossed: 'retention removed a backup of another line',
  wrongBackup: 'a restore returns the wrong backup',
  unnoticed: 'the status does not name a loss',
  pushedOut: 'backups of an emptied volume pushed out the data',
  wrongCluster: 'a total restore returns the wrong cluster',
} as const;

type Identity = Pick<Cluster, 'id' | 'createdAtMs' | 'restored' | 'ancestors'>;

interface Site extends Member {
  identity: Identity;
  clockOffsetMs: number;
  sizeBytes: number;
  /** The ground truth: this number changes whenever the volume's data stops being a continuation of its last backup. */
  line: number;
  written: VolumeBackup[];
  /** The last backup before the volume was emptied, until it is restored. */
  lastFull?: VolumeBackup | undefined;
}

class World {
  readonly found = new Set<string>();
  readonly #lines = new Map<string, number>();
  readonly #authors = new Map<string, Site>();
  readonly #deleted = new Set<string>();
  readonly #sites: Site[] = [];
  #backups: VolumeBackup[] = [];
  #states: StateSnapshot[] = [];
  #nowMs = Date.UTC(2026, 0, 1);
  #count = 0;

  constructor(
    readonly rules: Rules,
    readonly keep: Retention,
  ) {
    this.#sites.push(this.#site(this.#newCluster()));
    this.backUp(this.#sites[0]!);
  }

  step(action: (typeof actions)[number], who: number, hours: number): void {
    this.#nowMs += hours * hourMs + 1_000;
    for (const site of this.#sites) this.#backUpState(site);
    this[action](this.#sites[who] ?? this.#sites[0]!);
    for (const site of this.#sites) this.#check(site);
  }

  backUp(site: Site, isManual = false): void {
    const { sizeBytes, volume } = site;
    const id = `backup-${++this.#count}`;
    const sizes = { files: 1, sizeBytes, diskBytes: sizeBytes, addedBytes: 0, pauseMs: 0 };
    const atMs = this.#clockOf(site);
    const made = {
      id,
      atMs,
      kind: 'files' as const,
      isManual,
      labels: {},
      volumeCreatedAtMs: volume.createdAtMs,
      ...sizes,
    };
    const after = this.rules.backUp(site, this.#backups, made, this.keep);
    if (after === undefined) return;
    this.#lines.set(id, site.line);
    this.#authors.set(id, site);
    site.written.push(made);
    if (this.#backups.some((backup) => !after.includes(backup) && this.#lines.get(backup.id) !== site.line))
      this.found.add(faults.crossed);
    this.#backups = after;
  }

  backUpByHand(site: Site): void {
    this.backUp(site, true);
  }

  restore(site: Site, limitMs?: number): void {
    const [backup, other] = this.rules.choose(site, this.#backups, limitMs);
    if (backup !== undefined && other === undefined) this.#fill(site, backup);
  }

  restoreEarlier(site: Site): void {
    const earlier = site.written.filter((backup) => this.#has(backup)).at(-2);
    if (earlier !== undefined) this.restore(site, earlier.atMs);
  }

  empty(site: Site): void {
    const latest = site.written.at(-1);
    if (site.sizeBytes > 0 && latest?.sizeBytes && this.#lines.get(latest.id) === site.line)
      site.lastFull = latest;
    site.sizeBytes = 0;
  }

  replace(site: Site): void {
    this.empty(site);
    site.volume = { name: 'data', createdAtMs: this.#clockOf(site) };
    site.line = ++this.#count;
  }

  /** Staging takes a copy of the data. */
  attach(): void {
    const staging = (this.#sites[1] = this.#site(this.#newCluster()));
    this.restore(staging);
  }

  /** A restore without --rehearse on a spare machine, which then keeps running beside production. */
  tryRestore(): void {
    this.#sites[1] = this.#restoreCluster(this.#sites[0]!);
  }

  rehearse(): void {
    const copy = this.#restoreCluster(this.#sites[0]!);
    if (this.rules.hasRehearsals) return;
    this.#nowMs += 1_000;
    this.#backUpState(copy);
    this.#chooseState(this.#sites[0]!);
  }

  loseAll(site: Site): void {
    this.#sites[this.#sites.indexOf(site)] = this.#restoreCluster(site);
  }

  deleteLatest(site: Site): void {
    this.#delete(site.written.slice(-1));
  }

  deleteRepository(): void {
    this.#delete(this.#backups);
  }

  jumpClock(site: Site): void {
    site.clockOffsetMs = site.clockOffsetMs === 0 ? 72 * hourMs : 0;
  }

  #check(site: Site): void {
    const latest = site.written.at(-1);
    const hasProblem = this.rules.problems(site, this.#backups, this.#clockOf(site)).length > 0;
    if (latest === undefined) return;
    const chosen = this.rules.choose(site, this.#backups).map(({ id }) => id);
    if (this.#deleted.has(latest.id)) {
      if (!hasProblem) this.found.add(faults.unnoticed);
    } else if (chosen.join() !== latest.id) this.found.add(faults.wrongBackup);
    const { lastFull } = site;
    if (lastFull === undefined || this.#deleted.has(lastFull.id)) return;
    if (!this.#has(lastFull)) this.found.add(faults.pushedOut);
    else if (latest.sizeBytes === 0 && !hasProblem) this.found.add(faults.unnoticed);
  }

  /** If the command asks, the user must find the lost cluster's last state among the choices. */
  #chooseState(lost: Site): void {
    const wanted = this.#states.findLast(({ writer }) => writer === lost.writer.id)!;
    if (!this.rules.chooseState(this.#states).includes(wanted)) this.found.add(faults.wrongCluster);
  }

  #restoreCluster(lost: Site): Site {
    this.#chooseState(lost);
    const { id, ancestors } = lost.writer;
    const restored = { atMs: this.#nowMs, takesOver: false };
    const site = this.#site({ ...lost.identity, restored, ancestors: [id, ...ancestors] });
    const [backup, latest] = [this.rules.chooseWithState(lost.writer, this.#backups), lost.written.at(-1)];
    if (latest !== undefined && !this.#deleted.has(latest.id) && backup?.id !== latest.id)
      this.found.add(faults.wrongBackup);
    if (backup !== undefined) this.#fill(site, backup);
    return site;
  }

  #fill(site: Site, backup: VolumeBackup): void {
    const continues = backup === this.#backups.findLast(({ id }) => this.#authors.get(id) === site);
    site.line = continues ? this.#lines.get(backup.id)! : ++this.#count;
    site.volume = { name: 'data', createdAtMs: this.#clockOf(site), moveId: 'restore' };
    site.sizeBytes = backup.sizeBytes;
    site.lastFull = undefined;
    // The user has seen what is left, and chosen from it.
    if (!site.written.slice(-1).every((each) => this.#has(each))) site.written = [];
    this.rules.restored(site, backup);
  }

  #backUpState(site: Site): void {
    const { id: writer, ancestors } = site.writer;
    const place = { id: `state-${++this.#count}`, writer, ancestors, sequence: nextSequence(this.#states) };
    const states = [
      ...this.#states,
      { ...place, clusterId: site.identity.id, atMs: this.#clockOf(site), services: 1, bytes: 1, images: [] },
    ];
    const expired = expiredStates({ states, images: [] }, writer);
    this.#states = states.filter(({ id }) => !expired.includes(id));
  }

  #delete(backups: readonly VolumeBackup[]): void {
    for (const { id } of backups) this.#deleted.add(id);
    this.#backups = this.#backups.filter(({ id }) => !this.#deleted.has(id));
  }

  #newCluster(): Identity {
    return { id: `cluster${++this.#count}x` as Cluster['id'], createdAtMs: this.#nowMs };
  }

  #site(identity: Identity): Site {
    const volume = { name: 'data', createdAtMs: this.#nowMs };
    const truth = { sizeBytes: fullBytes, line: ++this.#count, written: [] };
    return { identity, writer: writerOf(identity), volume, record: {}, clockOffsetMs: 0, ...truth };
  }

  #has({ id }: VolumeBackup): boolean {
    return this.#backups.some((backup) => backup.id === id);
  }

  #clockOf({ clockOffsetMs }: Site): number {
    return this.#nowMs + clockOffsetMs;
  }
}

describe('two clusters on one backup target', function () {
  this.timeout(120_000);
  const step = fc.tuple(fc.constantFrom(...actions), fc.nat(1), fc.constantFrom(0, 1, 1, 24));
  const story = fc.tuple(fc.constantFrom(...retentions), fc.array(step, { maxLength: 40, size: 'max' }));
  const options = {
    seed: Number(process.env.ENXAME_SEED ?? 1),
    numRuns: Number(process.env.ENXAME_RUNS ?? 500),
  };

  function faultsIn(
    rules: Rules,
    [keep, steps]: typeof story extends fc.Arbitrary<infer T> ? T : never,
  ): string[] {
    const world = new World(rules, keep);
    for (const each of steps) world.step(...each);
    return [...world.found];
  }

  it('get their own data back, or are told why not', () => {
    fc.assert(
      fc.property(story, (each) => void expect(faultsIn(today, each)).to.deep.equal([])),
      options,
    );
  });

  it('show every kind of fault when simulated with the rules of version 0.6.0', () => {
    const found = new Set(fc.sample(story, options).flatMap((each) => faultsIn(version06, each)));
    expect([...found]).to.have.members(Object.values(faults));
  });
});
