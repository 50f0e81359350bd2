/**
 * Users who deploy, undo, cancel and change one stack at random. The checks know from an image's tag whether it works.
 * No client drives a deployment, so a killed client is one that never looks again, or that repeats its command.
 */
import { isWanted, wantedReplicas, type ClusterView, type ServiceSpec } from '#libs/model';
import type { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import {
  deployments,
  historyOf,
  isOpen,
  type Deployment,
} from '../../../releases/deployments/deployment-table.js';
import { Stage } from '../../../releases/deployments/testing/stage.js';
import { isBad, neverCrashes } from './true-outcomes.js';
import type { World } from './world.js';

const imageOf = ({ TaskTemplate }: Pick<ServiceSpec, 'TaskTemplate'>): string =>
  TaskTemplate.ContainerSpec!.Image.split('@')[0]!;

export class StackUsers {
  /** The commands and their output. */
  readonly log: string[] = [];
  /** The kind and outcome of each deployment whose outcome the images alone decided. */
  readonly outcomes: string[] = [];
  readonly #stage: Stage;
  readonly #random: SeededRandom;
  /** The deployments that may fail with good versions, because of a change by hand or of nodes that took no tasks. */
  readonly #excused = new Set<number>();
  /** The images of each deployment that succeeded. */
  readonly #succeeded = new Map<number, string[]>();
  #release = 0;
  #lastDeploy = '';

  constructor(world: World, random: SeededRandom) {
    this.#stage = new Stage(world);
    this.#random = random;
    world.checkers.push((before, after) => {
      for (const row of historyOf(after, 'shop')) {
        const earlier = deployments.rows(before).get(row.id);
        if (row.kind === 'existing') this.#succeeded.set(row.number, imagesOf(row));
        if (earlier && isOpen(earlier) && !isOpen(row)) this.#checkOutcome(after, row);
      }
      this.#checkJobs(before, after);
    });
  }

  get latest(): Readonly<Deployment> | undefined {
    return historyOf(this.#stage.world.view, 'shop').at(-1);
  }

  /** `skewMs` is the error of the clock of the manager that takes the command. */
  run(command: string, skewMs = 0): void {
    this.#stage.skewMs = skewMs;
    this.log.push(`> ${command}`, this.#stage.run(command));
  }

  runFor(seconds: number): void {
    const { world } = this.#stage;
    let left = seconds;
    for (; left > 0 && this.latest && isOpen(this.latest); left--) {
      const nodes = [...world.view.nodes.all()];
      const isAway = nodes.some(({ id }) => world.agents.isDead(id));
      if (isAway || nodes.every(({ spec }) => spec.Availability !== 'active')) this.#excuse();
      const output = this.#stage.run('run 1');
      if (output !== '') this.log.push(output);
    }
    world.runFor(1_000 * left);
  }

  runUntil(secondsMax: number, isOver: () => boolean): void {
    for (let second = 0; second < secondsMax && !isOver(); second++) this.runFor(1);
  }

  changeLeader(afterSeconds: number, skewMs: number): void {
    this.run(`new-leader ${afterSeconds} ${skewMs}`);
  }

  act(skewMs: number): void {
    const random = this.#random;
    const run = (command: string) => this.run(command, skewMs);
    const release = ++this.#release;
    const name = random.pick(['api', 'web']);
    const exists = this.#stage.world.view.serviceByName(`shop_${name}`) !== undefined;
    const deploy = () => run((this.#lastDeploy = this.#drawDeployment(release)));
    const undo = () => run(`undo ${random.pick(['', '', Math.max(1, (this.latest?.number ?? 0) - 3)])}`);
    const updateByHand = () => {
      if (this.latest && isOpen(this.latest)) this.#excuse();
      run(`update ${name}:${this.#drawTag(release)}-by-hand`);
    };
    random.pick([
      deploy,
      deploy,
      deploy,
      () => this.#lastDeploy && run(this.#lastDeploy),
      undo,
      undo,
      () => this.latest && isOpen(this.latest) && run('cancel'),
      () => exists && run(`scale ${name} ${1 + random.below(3)}`),
      () => exists && updateByHand(),
    ])();
  }

  /** On healthy nodes, two good releases and an undo must arrive, whatever came before. */
  expectRecovery(changeLeader: () => void): void {
    const release = (tag: string) =>
      `deploy migrate:done-${tag},job db:${tag},exclusive api:${tag},after=migrate web:${tag},after=api prune=service:cache`;
    for (const command of [release('good'), release('better'), 'undo']) {
      this.run(command);
      this.runFor(2);
      changeLeader();
      this.runUntil(400, () => this.latest?.state !== 'running');
      expect(this.latest?.state, command).to.equal('succeeded');
    }
    expect(imageOf(this.#stage.world.view.serviceByName('shop_web')!.spec)).to.equal('demo:good');
  }

  #excuse(): void {
    this.#excused.add(this.latest!.number);
  }

  #drawTag(release: number): string {
    const good = Array<string>(12).fill('v');
    const kind = this.#random.pick([...good, 'crash', 'bad', 'lives1.5s', 'lives4s', 'lives7s', 'lives30s']);
    return this.#random.chance(0.15) ? 'v0' : `${kind}${release}`;
  }

  #drawDeployment(release: number): string {
    const random = this.#random;
    const tag = () => this.#drawTag(release);
    const rules = () => random.pick(['', ',rollback', ',start-first']);
    return [
      `deploy migrate:${random.chance(0.15) ? 'crash' : 'done'}${release},job${random.pick(['', ',retries'])}`,
      `db:${random.pick(['v0', `v${release}`])},exclusive`,
      `api:${tag()},after=migrate,needs=migrate:completed,secret=key${rules()}`,
      `web:${tag()},after=api${rules()}`,
      random.pick([`cache:${tag()}`, 'prune=service:cache']),
      `secret=key:${random.pick(['a', 'b'])}`,
      random.pick(['', 'on-failure=rollback']),
    ].join(' ');
  }

  #checkOutcome(view: ClusterView, row: Readonly<Deployment>): void {
    const { number, kind, state, steps, content, restores } = row;
    const title = `${kind} ${number}`;
    const specs = content.services
      .map(({ spec }) => spec)
      .filter(({ Name }) => steps.some(({ name }) => name === Name));
    if (state !== 'succeeded') {
      const job = view.serviceByName('shop_migrate');
      const isUsed = steps.some(({ name, rolloutId }) => name === 'shop_migrate' && rolloutId !== undefined);
      const open = job && isUsed ? view.tasksOfService(job.id).filter(isWanted) : [];
      for (const { status } of open)
        expect(status.state, `the migration after ${title}`).to.equal('complete');
    }
    if (state === 'cancelled') return;
    const hasBad = specs.some((spec) => isBad(spec, { countsDelay: false }));
    if (hasBad) expect(state, title).to.equal('failed');
    const isExcused = this.#excused.has(number);
    if (!isExcused && specs.every(neverCrashes)) expect(state, title).to.equal('succeeded');
    if (!isExcused) this.outcomes.push(`${kind} ${state}`);
    if (kind === 'undo' && state === 'failed' && !isExcused) this.#checkWayBack(view, row);
    if (state !== 'succeeded') return;
    for (const { Name } of specs.filter(({ Mode }) => Mode?.Replicated)) {
      const service = view.serviceByName(Name)!;
      const running = view
        .tasksOfService(service.id)
        .filter((task) => isWanted(task) && task.status.state === 'running');
      expect(running.length, `tasks of ${Name} after ${title}`).to.be.at.least(wantedReplicas(service)!);
    }
    this.#succeeded.set(number, imagesOf(row));
    // Taking a failed undo back is the only way to return to a deployment that did not succeed.
    const takesUndoBack = historyOf(view, 'shop').some(
      (each) => each.number === number - 1 && each.kind === 'undo' && each.state === 'failed',
    );
    if (restores !== undefined && (this.#succeeded.has(restores) || !takesUndoBack))
      expect(imagesOf(row), title).to.deep.equal(this.#succeeded.get(restores));
    if (isExcused) return;
    for (const spec of specs.filter((each) => each.Mode?.Replicated && neverCrashes(each))) {
      const wanted = view
        .tasksOfService(view.serviceByName(spec.Name)!.id)
        .filter((task) => isWanted(task) && task.status.state !== 'rejected')
        .map(({ revisionId }) => imageOf({ TaskTemplate: view.revisions.get(revisionId)!.taskTemplate }));
      expect([...new Set(wanted)], `${spec.Name} after ${title}`).to.deep.equal([imageOf(spec)]);
    }
    for (const { name, action } of steps)
      if (action === 'remove') expect(view.serviceByName(name), name).to.equal(undefined);
  }

  /** A service that fails an undo must not stay on that version if a sound one served before. */
  #checkWayBack(view: ClusterView, { number, steps }: Readonly<Deployment>): void {
    for (const { name } of steps.filter(({ state, action }) => state === 'failed' && action === 'update')) {
      const { previousSpec: left } = view.serviceByName(name)!;
      if (left !== undefined && neverCrashes(left))
        expect(this.#succeeded.get(number - 1) ?? [], `the way back from undo ${number}`).to.not.include(
          `${name} ${imageOf(left)}`,
        );
    }
  }

  #checkJobs(before: ClusterView, after: ClusterView): void {
    const job = before.serviceByName('shop_migrate');
    if (job === undefined) return;
    const running = before
      .tasksOfService(job.id)
      .filter((task) => isWanted(task) && task.status.state === 'running');
    for (const { id, nodeId = '' } of running)
      if (
        after.tasks.get(id)?.status.state === 'running' &&
        after.nodes.get(nodeId)?.status.state === 'ready'
      )
        expect(isWanted(after.tasks.get(id)!), 'no running migration is stopped').to.equal(true);
    if (after.services.get(job.id)?.revisionId === job.revisionId) return;
    expect(running, 'no running migration is replaced').to.deep.equal([]);
    if (after.services.get(job.id) !== undefined)
      expect(historyOf(after, 'shop').at(-1)?.kind, 'no undo runs a migration').to.equal('deploy');
  }
}

function imagesOf({ content }: Readonly<Deployment>): string[] {
  return content.services.map(({ spec }) => `${spec.Name} ${imageOf(spec)}`).sort();
}
