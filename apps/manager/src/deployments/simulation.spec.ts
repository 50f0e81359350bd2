/** Random deployments, undos, cancellations, changes by hand and new leaders. The test knows from an image's tag whether it works. */
import { isWanted, type ClusterView, type ServiceSpec } from '#libs/model';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { deployments, historyOf, isOpen, type Deployment } from './deployment-table.js';
import { Stage } from './testing/stage.js';

const imageOf = ({ TaskTemplate }: Pick<ServiceSpec, 'TaskTemplate'>): string =>
  TaskTemplate.ContainerSpec!.Image;
const isBad = (spec: ServiceSpec): boolean => /crash|flaky|bad/.test(imageOf(spec));

class Trial {
  readonly #stage = new Stage();
  readonly #random: SeededRandom;
  readonly log: string[] = [];
  /** The deployments during which somebody updated a service by hand. */
  readonly #disturbed = new Set<number>();
  /** How many outcomes were compared with the truth. */
  checked = 0;
  #release = 0;
  #lastDeploy = '';

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#stage.world.checkers.push((before, after) => {
      for (const row of historyOf(after, 'shop')) {
        const earlier = deployments.rows(before).get(row.id);
        if (earlier && isOpen(earlier) && !isOpen(row)) this.#checkOutcome(after, row);
      }
      this.#checkJobs(before, after);
    });
  }

  #pick<T>(...choices: T[]): T {
    return choices[Math.floor(this.#random.fraction() * choices.length)]!;
  }

  run(command: string): void {
    this.log.push(`> ${command}`);
    this.log.push(this.#stage.run(command));
  }

  get latest(): Readonly<Deployment> | undefined {
    return historyOf(this.#stage.world.view, 'shop').at(-1);
  }

  step(): void {
    const release = ++this.#release;
    const name = this.#pick('api', 'web');
    const exists = this.#stage.world.view.serviceByName(`shop_${name}`) !== undefined;
    const action = this.#pick(
      'deploy',
      'deploy',
      'deploy',
      'again',
      'undo',
      'undo',
      'cancel',
      'leader',
      'hand',
      'scale',
    );
    if (action === 'deploy') this.#lastDeploy = this.#drawDeployment(release);
    if ((action === 'deploy' || action === 'again') && this.#lastDeploy) this.run(this.#lastDeploy);
    if (action === 'undo')
      this.run(`undo ${this.#pick('', '', String(Math.max(1, (this.latest?.number ?? 0) - 3)))}`);
    if (action === 'cancel' && this.latest && isOpen(this.latest)) this.run('cancel');
    if (action === 'leader') this.run('new-leader');
    if (action === 'scale' && exists) this.run(`scale ${name} ${this.#pick(1, 2, 3)}`);
    if (action === 'hand' && exists) {
      if (this.latest) this.#disturbed.add(this.latest.number);
      this.run(`update ${name}:hand${release}`);
    }
    this.run(`quietly ${this.#pick(1, 3, 20, 40)}`);
  }

  #drawDeployment(release: number): string {
    const tag = () =>
      this.#pick(
        ...Array<string>(7).fill(`v${release}`),
        'v0',
        `crash${release}`,
        `flaky${release}`,
        `bad${release}`,
      );
    const action = () => this.#pick('', ',rollback');
    return [
      `deploy migrate:${this.#pick('done', 'done', 'done', 'done', 'crash')}${release},job`,
      `api:${tag()},after=migrate,needs=migrate:completed,secret=key${action()}`,
      `web:${tag()},after=api${action()}`,
      this.#pick(`cache:${tag()}`, 'prune=service:cache'),
      `secret=key:${this.#pick('a', 'b')}`,
      this.#pick('', 'on-failure=rollback'),
    ].join(' ');
  }

  #checkOutcome(view: ClusterView, { number, kind, state, steps, content }: Readonly<Deployment>): void {
    if (state === 'cancelled' || this.#disturbed.has(number)) return;
    this.checked++;
    const specs = content.services
      .map(({ spec }) => spec)
      .filter(({ Name }) => steps.some(({ name }) => name === Name));
    expect(state, `${kind} ${number}`).to.equal(specs.some(isBad) ? 'failed' : 'succeeded');
    if (state !== 'succeeded') return;
    for (const spec of specs.filter(({ Mode }) => Mode?.Replicated)) {
      const serving = view
        .tasksOfService(view.serviceByName(spec.Name)!.id)
        .filter((task) => isWanted(task) && task.status.state === 'running')
        .map(({ revisionId }) => imageOf({ TaskTemplate: view.revisions.get(revisionId)!.taskTemplate }));
      expect([...new Set(serving)], `${spec.Name} after ${kind} ${number}`).to.deep.equal([imageOf(spec)]);
    }
    for (const { name, action } of steps)
      if (action === 'remove') expect(view.serviceByName(name), name).to.equal(undefined);
  }

  #checkJobs(before: ClusterView, after: ClusterView): void {
    const job = before.serviceByName('shop_migrate');
    if (job === undefined || after.services.get(job.id)?.revisionId === job.revisionId) return;
    const running = before.tasksOfService(job.id).filter(({ status }) => status.state === 'running');
    expect(running, 'no running migration is replaced').to.deep.equal([]);
    if (after.services.get(job.id) !== undefined)
      expect(historyOf(after, 'shop').at(-1)?.kind, 'no undo runs a migration').to.equal('deploy');
  }
}

describe('random deployments', function () {
  this.timeout(120_000);
  const seeds = Number(process.env['ENXAME_SEEDS'] ?? 4);
  for (let seed = 1; seed <= seeds; seed++)
    it(`end with one true outcome each, with seed ${seed}`, () => {
      const trial = new Trial(seed);
      try {
        for (let step = 0; step < 25; step++) trial.step();
        trial.run('quietly 200');
        expect(trial.latest && isOpen(trial.latest), 'the last deployment has ended').to.equal(false);
        expect(trial.checked).to.be.above(2);
      } catch (error) {
        console.log(trial.log.filter(Boolean).slice(-40).join('\n'));
        throw error;
      }
    });
});
