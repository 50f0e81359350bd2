/**
 * Releases pass a volume, a port and a route from service to service, while users repeat, cancel, promote and
 * undo them, tasks crash, and the leader changes. The checks know which releases work, and who has what in each.
 */
import { isWanted, type ClusterView, type Service } from '#libs/model';
import { isWriter } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { deployments, historyOf, isOpen, type Deployment } from './deployment-table.js';
import { Stage } from './testing/stage.js';

const names = ['p', 'q', 'r'];
/** A former writer that the Compose file keeps. */
const retired = 'volume,exclusive,replicas=0';
const things = {
  'volume,exclusive': ({ spec }: Service) =>
    Boolean(spec.TaskTemplate.ContainerSpec!.Mounts?.length) && spec.Mode?.Replicated?.Replicas !== 0,
  'port=8080': ({ endpoint }: Service) => Boolean(endpoint?.ports.length),
  site: ({ spec }: Service) => spec.Labels?.['enxame.http'] !== undefined,
};
type Thing = keyof typeof things;
const allThings = Object.keys(things) as Thing[];

interface Release {
  tags: Record<string, string>;
  settings: Record<string, string>;
  owners: Record<Thing, string>;
  job: string;
  options: string;
}

const runningTags = (view: ClusterView, { id }: Service): string[] =>
  view
    .tasksOfService(id)
    .filter((task) => isWanted(task) && task.status.state === 'running')
    .map((task) => view.revisions.get(task.revisionId)!.taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1]!);

class Users {
  readonly log: string[] = [];
  readonly #stage = new Stage();
  readonly #releases = new Map<number, Release>();
  #last!: Release;
  #count = 0;
  #isChangedByHand = false;

  constructor(
    readonly random: SeededRandom,
    readonly isExclusive: boolean,
  ) {
    this.#stage.world.checkers.push((before, view) => {
      const writers = [...view.tasks.all()].filter(
        (task) => task.status.state === 'running' && isWriter(view, task),
      );
      if (isExclusive || !this.#isChangedByHand) expect(writers.length, 'writers').to.be.below(2);
      for (const row of historyOf(view, 'shop'))
        if (row.state === 'succeeded' && deployments.rows(before).get(row.id)?.state !== 'succeeded')
          this.#checkSuccess(view, row);
    });
  }

  get #view(): ClusterView {
    return this.#stage.world.view;
  }

  get #latest(): Readonly<Deployment> {
    return historyOf(this.#view, 'shop').at(-1)!;
  }

  play(): void {
    const { random } = this;
    this.#deploy(this.#draw(0));
    this.#finish();
    for (let turn = 0; turn < 4; turn++) {
      const release = () => this.#deploy(this.#draw(0.2));
      random.pick([release, release, () => this.#deploy(this.#last), () => this.#run('undo')])();
      const [{ number, kind }, disturbances] = [this.#latest, random.below(3)];
      const isGood =
        isOpen(this.#latest) && (kind === 'undo' || !/crash|lives/.test(JSON.stringify(this.#last)));
      for (let count = disturbances; count > 0; count--) {
        this.#run(`run ${random.pick([0.5, 1, 2, 4, 7, 12])}`);
        this.#interfere();
      }
      this.#finish();
      if (isGood && disturbances === 0 && !this.#isChangedByHand)
        expect(this.#latest, 'a good release').to.include({ number, state: 'succeeded' });
      if (this.#latest.state === 'succeeded' || this.#count === 1 || random.chance(0.4)) continue;
      expect(this.#run('undo'), 'an undo after a failure').to.not.include('refused');
      this.#finish();
      if (!this.#isChangedByHand) expect(this.#latest.state, 'that undo').to.equal('succeeded');
    }
  }

  #run(command: string): string {
    const line = this.isExclusive ? command : command.replaceAll(',exclusive', '');
    this.log.push(`> ${line}`);
    const output = this.#stage.run(line);
    if (output !== '') this.log.push(output);
    return output;
  }

  #interfere(): void {
    const name = this.random.pick(names);
    const exists = this.#view.serviceByName(`shop_${name}`) !== undefined;
    const byHand = (command: string): void => {
      this.#isChangedByHand = true;
      this.#run(`${command} ${name}`);
    };
    this.random.pick([
      () => isOpen(this.#latest) && this.#run('cancel'),
      () => this.#run('new-leader'),
      () => this.#latest.state === 'waiting' && this.#deploy(this.#draw(0)),
      () => this.#deploy(this.#last),
      () => this.#run('undo'),
      () => exists && this.#run(`crash ${name}`),
      () => exists && byHand(this.random.pick(['rollback', 'undo-service', 'restart'])),
    ])();
  }

  #finish(): void {
    for (let round = 0; isOpen(this.#latest); round++) {
      expect(round, 'the deployment ends').to.be.below(40);
      const waiting = this.#latest.steps.find(({ state }) => state === 'waiting');
      if (waiting) this.#run(`promote ${waiting.name.slice(-1)}`);
      this.#run('run 8');
    }
    this.#run('run 8');
    const { kind, state } = this.#latest;
    const wasWhole = historyOf(this.#view, 'shop').at(-2)?.state === 'succeeded';
    if (this.#isChangedByHand || (kind === 'undo' && state !== 'succeeded' && !wasWhole)) return;
    // A handover beside other changes and a database go back only with an undo, and the deployment must say so.
    const history = historyOf(this.#view, 'shop');
    const said = JSON.stringify(
      history.slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1),
    );
    if (!/make-way|changed its data|has 0 replicas/.test(said))
      expect(this.#holders('port=8080'), 'owners of the port').to.have.lengthOf(1);
    if (/has made way for|changed its data|before the promotion/.test(said)) return;
    for (const thing of allThings) {
      const serving = this.#holders(thing).filter((each) => runningTags(this.#view, each).length > 0);
      expect(serving.length, `services that run with ${thing}`).to.be.above(0);
    }
  }

  #holders(thing: Thing, view = this.#view): Service[] {
    return [...view.services.all()].filter(things[thing]);
  }

  #draw(badShare: number): Release {
    const { random } = this;
    const count = ++this.#count;
    const absent = random.pick([...names, '', '', '']);
    const present = names.filter((name) => name !== absent);
    const ownerOf = (thing: Thing): string =>
      count > 1 && present.includes(this.#last.owners[thing]) && random.chance(0.5)
        ? this.#last.owners[thing]
        : random.pick(present);
    const owners = Object.fromEntries(allThings.map((each) => [each, ownerOf(each)])) as Release['owners'];
    const each = (draw: (name: string) => string) =>
      Object.fromEntries(present.map((name) => [name, draw(name)]));
    return {
      owners,
      tags: each(() => (random.chance(badShare) ? random.pick(['crash', 'lives4s']) : 'v') + count),
      settings: each((name) => {
        if (name === owners['volume,exclusive']) return random.pick(['', '', 'after=job']);
        if (!Object.values(owners).includes(name) && random.chance(0.4)) return retired;
        return random.pick([
          '',
          '',
          'rollback',
          'start-first',
          'manual',
          'global',
          'replicas=2',
          'after=job',
        ]);
      }),
      job: random.chance(0.7) ? 'done' : (random.chance(badShare) ? 'crash' : 'done') + count,
      options: random.pick(['', '', 'on-failure=rollback']),
    };
  }

  /** Orders and prunes as `enxame deploy --prune` does. */
  #deploy(release: Release): void {
    const { tags, settings, owners, job, options } = release;
    const has = (name: string, thing: Thing): boolean =>
      this.#holders(thing).some(({ spec }) => spec.Name === `shop_${name}`);
    const words = names.map((name) => {
      if (tags[name] === undefined)
        return `prune=service:${name}${has(name, 'volume,exclusive') || has(name, 'port=8080') ? ':first' : ''}`;
      const own = allThings.filter((thing) => owners[thing] === name);
      const givers = Object.keys(tags).filter(
        (other) => other !== name && own.includes('volume,exclusive') && has(other, 'volume,exclusive'),
      );
      return [`${name}:${tags[name]}`, ...own, settings[name], ...givers.map((each) => `after=${each}`)]
        .filter(Boolean)
        .join();
    });
    this.#last = release;
    if (!this.#run(`deploy job:${job},job ${words.join(' ')} ${options}`).startsWith('refused'))
      this.#releases.set(
        historyOf(this.#view, 'shop').findLast(({ kind }) => kind === 'deploy')!.number,
        release,
      );
  }

  #checkSuccess(view: ClusterView, { number, kind, restores, steps }: Readonly<Deployment>): void {
    if (this.#isChangedByHand) return;
    expect(kind, 'a record of changes that nobody has made').to.not.equal('existing');
    const release = this.#releases.get(restores ?? number) ?? this.#last;
    this.#releases.set(number, release);
    // An automatic undo does not wait for a service that no deployment has changed.
    const isCovered = (name: string) => steps.some((step) => step.name === name);
    const running = [...view.services.all()]
      .filter(({ spec }) => isCovered(spec.Name))
      .flatMap((service) => runningTags(view, service).map((tag) => `${service.spec.Name}:${tag}`));
    const wanted = Object.entries(release.tags).filter(
      ([name]) => isCovered(`shop_${name}`) && release.settings[name] !== retired,
    );
    expect([...new Set(running)], 'tasks after a success').to.have.members(
      wanted.map(([name, tag]) => `shop_${name}:${tag}`),
    );
    for (const [, tag] of wanted) expect(tag, 'a version that succeeded').to.match(/^v/);
    for (const thing of allThings)
      expect(
        this.#holders(thing, view).map(({ spec }) => spec.Name),
        `owners of ${thing}`,
      ).to.deep.equal([`shop_${release.owners[thing]}`]);
  }
}

describe('a volume, a port and a route that change hands', () => {
  const first = Number(process.env['SEED'] ?? 1);
  for (let seed = first; seed < first + Number(process.env['SEEDS'] ?? 40); seed++)
    it(`have the right owner, with seed ${seed}`, () => {
      const users = new Users(new SeededRandom(seed), seed % 2 === 0);
      try {
        users.play();
      } catch (cause) {
        throw new Error(`${String(cause)}\n${users.log.join('\n')}`, { cause });
      }
    });
});
