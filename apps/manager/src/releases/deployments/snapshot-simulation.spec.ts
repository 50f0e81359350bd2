/**
 * Deploys, fails and undoes at random. The checker follows what the volume and each snapshot contain, and never reads
 * that from the stack's history, which the cluster trims.
 */
import { keptSnapshots } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf, isOpen, type Deployment } from './deployment-table.js';
import { presentSnapshot } from './deployments.presenter.js';
import { snapshotFor } from './snapshot-rules.js';
import { Stage } from './testing/stage.js';

/** What one deployment did to the data. */
interface Mark {
  number: number;
  isMigration: boolean;
  hasFailed: boolean;
}

class Model {
  readonly log: string[] = [];
  readonly #stage = new Stage(
    new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 500 }),
  );
  #data: readonly Mark[] = [];
  /** By the deployment that took the snapshot. */
  readonly #contents = new Map<number, readonly Mark[]>();
  /** For each deployment that succeeded, the one that first released its version. */
  readonly #origins = new Map<number, number>();
  #running = 0;
  #seen = 0;

  get history(): Readonly<Deployment>[] {
    return historyOf(this.#stage.world.view, 'shop');
  }

  get kept(): number[] {
    return keptSnapshots(this.#stage.world.view).map(({ takenBy }) => takenBy!);
  }

  run(command: string): void {
    const answer = this.#stage.run(command);
    this.log.push(answer.startsWith('refused') ? `# refused: ${command}` : command);
    for (let row; (row = this.history.find(({ number }) => number > this.#seen)); this.#seen = row.number) {
      const { number, data } = row;
      this.#checkOffers(row);
      if (data?.action === 'snapshot') this.#takeSnapshot(number);
      if (data?.action === 'restore') this.#restore(row);
      const read = () => this.history.find((each) => each.number === number)!;
      while (isOpen(read())) this.#stage.run('run 0.5');
      this.#note(read());
      this.#checkDescriptions();
    }
  }

  /** The changes in `data` that the version from deployment `origin` does not know. */
  #foreign(data: readonly Mark[], origin: number): Mark[] {
    return data.filter(({ number }) => number > origin);
  }

  /** How much of the data before `mark` the best of these snapshots has, of those after deployment `since`. -1 if none fits. */
  #rescue(snapshots: readonly number[], mark: Mark, since: number): number {
    const wanted = this.#data.slice(0, this.#data.indexOf(mark));
    const contents = snapshots.filter((takenBy) => takenBy > since).map((each) => this.#contents.get(each)!);
    const fitting = contents.filter((content) => content.every((each, at) => each === wanted[at]));
    return Math.max(-1, ...fitting.map(({ length }) => length));
  }

  /** Checks what the notes say about snapshots without a migration. */
  #checkOffers({ notes }: Readonly<Deployment>): void {
    const { view } = this.#stage.world;
    for (const note of notes) {
      const [, migration, offer] =
        /in deployment (\d+)(?:, and no snapshot|\. For data without .* --to (\d+))/.exec(note) ?? [];
      if (migration === undefined) continue;
      const clean = this.kept.filter((each) =>
        this.#contents.get(each)!.every(({ number }) => number !== Number(migration)),
      );
      if (offer === undefined) expect(clean, note).to.deep.equal([]);
      else
        expect(clean, note).to.include(
          snapshotFor(this.history, keptSnapshots(view), Number(offer))?.takenBy,
        );
    }
  }

  /** A snapshot counts as the data of a deployment only if it has no later migration. */
  #checkDescriptions(): void {
    const { view } = this.#stage.world;
    for (const row of keptSnapshots(view)) {
      const later = this.#foreign(this.#contents.get(row.takenBy!)!, this.#origins.get(row.dataOf!)!);
      const { changedBy = [] } = presentSnapshot(view, row)!;
      expect(later.map(({ number }) => number)).to.include.members(changedBy);
      if (later.some(({ isMigration }) => isMigration))
        expect(changedBy, `the changes in the snapshot of ${row.takenBy}`).to.not.deep.equal([]);
    }
  }

  #takeSnapshot(number: number): void {
    const before = this.kept;
    this.#contents.set(number, this.#data);
    this.#stage.run('data done');
    const lastRelease = this.#data.findLast(({ hasFailed }) => !hasFailed)?.number ?? 0;
    for (const since of [this.#running, Math.max(this.#running, lastRelease)]) {
      const saved = this.#foreign(this.#data, since).filter((mark) => this.#rescue(before, mark, since) >= 0);
      for (const mark of [saved[0], saved.find(({ isMigration }) => isMigration)])
        if (mark)
          expect(this.#rescue(this.kept, mark, since), `the data from before ${mark.number}`).to.equal(
            this.#rescue(before, mark, since),
          );
    }
    expect(this.kept).to.include(number).and.have.lengthOf.at.most(7);
  }

  #restore({ data, restores, notes }: Readonly<Deployment>): void {
    const { takenBy } = keptSnapshots(this.#stage.world.view).find(({ id }) => id === data!.snapshotId)!;
    this.#data = this.#contents.get(takenBy!)!;
    if (this.#foreign(this.#data, this.#origins.get(restores!)!).some(({ isMigration }) => isMigration))
      expect(notes.join('\n'), 'a warning about migrated data').to.match(/still has|may not fit/);
    for (const command of ['data stop', 'run 3', 'data done']) this.#stage.run(command);
  }

  #note({ kind, number, state, steps, restores }: Readonly<Deployment>): void {
    const written = kind === 'deploy' ? steps.filter(({ hasWritten }) => hasWritten) : [];
    const hasFailed = state !== 'succeeded';
    if (written.length > 0)
      this.#data = [...this.#data, { number, isMigration: written.some(({ isJob }) => isJob), hasFailed }];
    if (!hasFailed) {
      this.#running = restores === undefined ? number : this.#origins.get(restores)!;
      this.#origins.set(number, this.#running);
    }
    const data = this.#data.map((mark) => mark.number).join(' ');
    this.log.push(`# ${number} ${state}; data: ${data}; snapshots: ${this.kept.join(' ')}`);
  }
}

function play(seed: number, model: Model): void {
  const random = new SeededRandom(seed);
  const deploy = (job: string, web: string, more = '') =>
    model.run(`deploy db:1,volume migrate:${job},job,after=db web:${web},after=migrate ${more}`);
  let job = 'done0';
  deploy(job, '0');
  for (let turn = 1; turn <= 12; turn++) {
    const action = random.pick(['release', 'fail', 'fail', 'undo', 'undo', 'restore', 'restore'] as const);
    const snapshot = random.pick(['yes', 'yes', 'yes', 'yes', 'yes', 'no']);
    const options = `snapshot=${snapshot} on-failure=${random.pick(['stop', 'stop', 'rollback'])}`;
    if (action === 'release') {
      job = random.pick([job, `done${turn}`, `done${turn}`]);
      deploy(job, String(turn), options);
    } else if (action === 'fail') {
      const tried = random.pick(['crash', job, `done${turn}`]);
      // Many tries push earlier records out of the history.
      for (let tries = random.pick([1, 1, 2, 2, 9]); tries > 0; tries--) deploy(tried, 'crash', options);
    } else {
      const targets = model.history.filter(({ state }) => state === 'succeeded').map(({ number }) => number);
      model.run(`undo ${random.pick(['', random.pick(targets)])} ${action === 'restore' ? 'data=yes' : ''}`);
    }
  }
  for (const turn of [97, 98, 99]) deploy(`done${turn}`, String(turn), 'snapshot=yes');
  expect(model.kept, 'the snapshots after three good releases').to.have.lengthOf(2);
}

describe('the snapshots of a stack', () => {
  const first = Number(process.env['SEED'] ?? 10);
  for (let seed = first; seed < first + Number(process.env['SEEDS'] ?? 6); seed++)
    it(`keep the data from before failed and undone changes, with seed ${seed}`, () => {
      const model = new Model();
      try {
        play(seed, model);
      } catch (cause) {
        throw new Error(`${String(cause)}\n${model.log.join('\n')}`, { cause });
      }
    });
});
