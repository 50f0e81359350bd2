/**
 * Two clusters use one backup target, through seeded runs of backups, restores, rehearsals, total losses, emptied and re-created volumes,
 * moves, changes of the target's address, deleted objects and jumps of their clocks. The checker knows who wrote what, and which backups
 * lack data. Damage inside a repository is restic's, and tested in `backup-targets.e2e.ts`.
 */
import { nextSequence, writerOf, type Cluster, type Retention, type VolumeBackup } from '#libs/model';
import { expiredStates, type StateSnapshot } from '#libs/restic';
import { expect } from 'chai';
import fc from 'fast-check';
import { today, naive, type Job, type Member, type Rules } from './backup-rules.js';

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
  ...(['recreate', 'move', 'accept', 'loseLeader', 'loseManager', 'changeAddress', 'unmount'] as const),
];
const faults = {
  crossed: 'retention removed a backup of another line',
  wrongBackup: 'a restore returns the wrong backup',
  unnoticed: 'the status does not name a loss',
  pushedOut: 'backups of an emptied volume pushed out the data',
  passedDrill: 'a drill passes on a backup that lacks data',
  wrongCluster: 'a total restore returns the wrong cluster',
} as const;

/** The naive rules raise no alarms, so they have no false ones. */
const falseAlarm = 'the status or a drill names a loss that did not happen';

/** The ground truth about data that the user has neither brought back nor given up. `good` is the last backup with it. */
interface Loss {
  good: VolumeBackup;
  /** The volume is as large as before, so only its cluster can know of the loss. */
  isHidden: boolean;
}

type Identity = Pick<Cluster, 'id' | 'createdAtMs' | 'restored' | 'ancestors'>;

interface Site extends Member {
  identity: Identity;
  clockOffsetMs: number;
  sizeBytes: number;
  /** The ground truth: this number changes whenever the volume's data stops being a continuation of its last backup. */
  line: number;
  written: VolumeBackup[];
  /** The backup that was last made of the volume, or restored into it. */
  source?: VolumeBackup;
  loss?: Loss | undefined;
  /** Something has happened that may be taken for a loss, until the user accepts the volume's data. */
  isSuspect?: boolean | undefined;
  /** The record in the last backup of the cluster's state. */
  saved: Member['record'];
}

class World {
  readonly found = new Set<string>();
  readonly #lines = new Map<string, number>();
  readonly #authors = new Map<string, Site>();
  readonly #losses = new Map<string, Loss | undefined>();
  readonly #suspects = new Set<string>();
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
    if (hours === 24) for (const site of this.#sites) site.saved = { ...site.record };
    this[action](this.#sites[who] ?? this.#sites[0]!);
    for (const site of this.#sites) this.#check(site);
  }

  backUp(site: Site, isManual = false, job: Omit<Job, 'keep'> = {}): void {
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
    const after = this.rules.backUp(site, this.#backups, made, { ...job, keep: this.keep });
    if (after === undefined) return;
    if (job.accepts) site.loss = site.isSuspect = undefined;
    site.source = made;
    this.#losses.set(id, site.loss);
    if (site.isSuspect) this.#suspects.add(id);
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

  accept(site: Site): void {
    this.backUp(site, true, { accepts: true });
    site.saved = { ...site.record };
  }

  loseLeader(site: Site): void {
    // The status reports a volume that has no recorded backup at all as unprotected.
    this.backUp(site, false, { isUnrecorded: site.record.lastBackup !== undefined });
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
    if (site.sizeBytes > 0 && site.source?.sizeBytes) site.loss ??= { good: site.source, isHidden: false };
    site.isSuspect = true;
    site.sizeBytes = 0;
  }

  replace(site: Site): void {
    this.empty(site);
    this.#create(site);
  }

  /** The volume is created again, and a fresh database takes as much space as the old one. */
  recreate(site: Site): void {
    if (site.sizeBytes === 0) return;
    const { source } = site;
    // Only the clocks show that the volume is newer than another cluster's backup.
    const isEvident =
      source !== undefined && (this.#authors.get(source.id) === site || source.atMs < this.#clockOf(site));
    if (isEvident) site.loss ??= { good: source, isHidden: true };
    site.isSuspect = true;
    this.#create(site);
  }

  move(site: Site): void {
    this.rules.moving(site);
    site.volume = { name: 'data', createdAtMs: this.#clockOf(site), moveId: 'move' };
  }

  /** The cluster now knows the same target by another address. */
  changeAddress(site: Site): void {
    site.record = this.rules.atNewTarget(site.record);
    site.saved = { ...site.record };
    // An empty target cannot be told from a new one. The first backup to a target is due at once.
    if (!site.written.some((each) => this.#has(each))) site.written = [];
    this.backUp(site);
  }

  /** The target looks empty for a while. */
  unmount(site: Site): void {
    this.rules.problems(site, [], this.#clockOf(site));
  }

  /** The cluster is restored, and the volume stays on a worker that has survived. */
  loseManager(lost: Site): void {
    const { volume, sizeBytes, source, loss, isSuspect } = lost;
    this.#sites[this.#sites.indexOf(lost)] = {
      ...this.#successorOf(lost),
      volume,
      sizeBytes,
      source,
      loss,
      isSuspect,
    };
  }

  /** Staging takes a copy of the data. */
  attach(): void {
    const staging = (this.#sites[1] = this.#site(this.#newCluster()));
    // If no backup is restored, its own data is newer than the backups, and may lack theirs.
    staging.isSuspect = true;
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

  /** A new volume is due for a backup at once. */
  #create(site: Site): void {
    site.volume = { name: 'data', createdAtMs: this.#clockOf(site) };
    site.line = ++this.#count;
    this.backUp(site);
  }

  #check(site: Site): void {
    const latest = site.written.at(-1);
    const problems = this.rules.problems(site, this.#backups, this.#clockOf(site));
    const hasProblem = problems.length > 0;
    // A change of doubt leads to a backup of the state.
    if (site.saved.doubt?.kind !== site.record.doubt?.kind) site.saved = { ...site.record };
    this.#checkLoss(site, problems);
    if (latest === undefined) return;
    const chosen = this.rules.choose(site, this.#backups).map(({ id }) => id);
    if (this.#deleted.has(latest.id)) {
      if (!hasProblem) this.found.add(faults.unnoticed);
    } else if (chosen.join() !== latest.id) this.found.add(faults.wrongBackup);
  }

  #checkLoss(site: Site, problems: readonly string[]): void {
    const { loss, source, isSuspect, writer, saved } = site;
    const isDoubted = problems.includes('collapsed') || problems.includes('replaced');
    const drill = this.rules.chooseWithState({ writer, record: saved }, this.#backups);
    const isDrillOfSource = source !== undefined && drill.backup?.id === source.id;
    if (
      !isSuspect &&
      this.#deleted.size === 0 &&
      source !== undefined &&
      (isDoubted || (isDrillOfSource && drill.fails))
    )
      this.found.add(falseAlarm);
    if (loss === undefined || this.#deleted.has(loss.good.id)) return;
    // Another cluster's retention may remove its own backups.
    if (!this.#has(loss.good)) {
      if (this.#authors.get(loss.good.id) === site) this.found.add(faults.pushedOut);
      return;
    }
    const isBackedUp = this.#losses.get(source?.id ?? '') === loss;
    if ((isBackedUp || loss.isHidden) && !isDoubted) this.found.add(faults.unnoticed);
    if (isBackedUp && isDrillOfSource && !drill.fails) this.found.add(faults.passedDrill);
  }

  /** If the command asks, the user must find the lost cluster's last state among the choices. */
  #chooseState(lost: Site): void {
    const wanted = this.#states.findLast(({ writer }) => writer === lost.writer.id)!;
    if (!this.rules.chooseState(this.#states).includes(wanted)) this.found.add(faults.wrongCluster);
  }

  #successorOf(lost: Site): Site {
    this.#chooseState(lost);
    const { id, ancestors } = lost.writer;
    const restored = { atMs: this.#nowMs, takesOver: false };
    const site = this.#site({ ...lost.identity, restored, ancestors: [id, ...ancestors] });
    return { ...site, record: this.rules.inherited(lost.saved), saved: this.rules.inherited(lost.saved) };
  }

  #restoreCluster(lost: Site): Site {
    const site = { ...this.#successorOf(lost), loss: lost.loss };
    const { backup } = this.rules.chooseWithState({ writer: lost.writer, record: lost.saved }, this.#backups);
    const latest = lost.written.at(-1);
    if (latest !== undefined && !this.#deleted.has(latest.id) && backup?.id !== latest.id)
      this.found.add(faults.wrongBackup);
    if (backup === undefined) return { ...site, loss: undefined, isSuspect: true };
    this.#fill(site, backup);
    return site;
  }

  #fill(site: Site, backup: VolumeBackup): void {
    const continues = backup === this.#backups.findLast(({ id }) => this.#authors.get(id) === site);
    site.line = continues ? this.#lines.get(backup.id)! : ++this.#count;
    site.volume = { name: 'data', createdAtMs: this.#clockOf(site), moveId: 'restore' };
    site.sizeBytes = backup.sizeBytes;
    site.source = backup;
    site.isSuspect = this.#suspects.has(backup.id);
    // A cluster that did not have the loss on record can know of it only by the sizes.
    const loss = this.#losses.get(backup.id);
    site.loss = loss === site.loss || (loss?.isHidden === false && this.#isOpen(loss)) ? loss : undefined;
    // The user has seen what is left, and chosen from it.
    if (!site.written.slice(-1).every((each) => this.#has(each))) site.written = [];
    this.rules.restored(site, this.#backups, backup);
  }

  #isOpen(loss: Loss): boolean {
    return this.#has(loss.good) && this.#sites.some((site) => site.loss === loss);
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
    // A restored backup that has become the latest is continued.
    for (const site of this.#sites) {
      const latest = this.#backups.findLast(({ id }) => this.#authors.get(id) === site);
      if (latest !== undefined && latest.id === site.source?.id && site.volume.moveId !== undefined)
        site.line = this.#lines.get(latest.id)!;
    }
  }

  #newCluster(): Identity {
    return { id: `cluster${++this.#count}x` as Cluster['id'], createdAtMs: this.#nowMs };
  }

  #site(identity: Identity): Site {
    const volume = { name: 'data', createdAtMs: this.#nowMs };
    const truth = { sizeBytes: fullBytes, line: ++this.#count, written: [] };
    return {
      identity,
      writer: writerOf(identity),
      volume,
      record: {},
      saved: {},
      clockOffsetMs: 0,
      ...truth,
    };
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
      fc.property(story, (each) => void expect(faultsIn(today, each).join()).to.equal('')),
      options,
    );
  });

  it('show every kind of fault when simulated with the naive rules', () => {
    const found = new Set(fc.sample(story, options).flatMap((each) => faultsIn(naive, each)));
    expect([...found]).to.have.members(Object.values(faults));
  });
});
