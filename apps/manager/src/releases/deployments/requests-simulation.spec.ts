/**
 * Users release, repeat, undo and update by hand a site and its back end, while the leader changes. The checks know which
 * versions answer their visitors with errors, on busy sites and on quiet ones.
 */
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { troubleSince } from './changes-since.js';
import { historyOf, isOpen, type Deployment } from './deployment-table.js';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

const shapes = [
  'replicas=1',
  'replicas=3',
  'replicas=2,in-turn',
  'replicas=2,one-by-one',
  'volume',
  'global',
];
const answers: Record<string, Answer> = { good: 'ok', lost: 'not-found', error: 'error', stuck: 'timeout' };
const answerOf = (tag: string): Answer => answers[tag.replace(/\d+$/, '')] ?? 'ok';

class Users {
  readonly log: string[] = [];
  readonly #random: SeededRandom;
  readonly #stage = new Stage();
  readonly #visitors: Visitors;
  readonly #shape: string;
  /** Users pause for longer on a quiet site, so that enough visitors come meanwhile. */
  readonly #patience: number;
  /** The tags in the Compose file. */
  readonly #file = new Map([['web', 'good0']]);

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#shape = random.pick(shapes);
    if (random.chance(0.4)) this.#file.set('api', 'good0');
    const ticksPerVisit = random.pick([1, 2, 6, 9, 16, 24, 40, 56]);
    this.#patience = Math.ceil(ticksPerVisit / 20);
    let ticks = 0;
    this.#visitors = new Visitors(1, (web, api) => {
      if (++ticks % ticksPerVisit !== 0) return 'avoided';
      return answerOf(web) === 'ok' ? answerOf(api) : answerOf(web);
    });
    this.#stage.visitors = this.#visitors;
    this.log.push(`a visit every ${ticksPerVisit / 2} s`);
  }

  play(): void {
    const random = this.#random;
    this.#run(this.#deployLine(), this.#pause(70));
    for (let turn = 1; turn <= 4; turn++) {
      const action = random.pick(['change', 'change', 'change', 'repeat', 'undo', 'by-hand']);
      const [name, tag] = [random.pick([...this.#file.keys()]), random.pick(Object.keys(answers)) + turn];
      if (action === 'by-hand') {
        if (this.#latest().state === 'succeeded') this.#run(`update ${name}:${tag}`, this.#pause(90));
      } else {
        if (random.chance(0.4)) for (const each of this.#file.keys()) this.#file.set(each, `good${turn}`);
        if (action === 'change') this.#file.set(name, tag);
        this.#release(action === 'undo' ? 'undo' : this.#deployLine());
      }
      if (this.#latest().state === 'succeeded') this.#checkStatus();
    }
  }

  #release(line: string): void {
    const [random, { number }] = [this.#random, this.#latest()];
    this.#run(line);
    if (this.#latest().number === number) return;
    if (random.chance(0.25)) {
      this.#run(`quietly ${random.pick([1, 3, 8])}`, 'new-leader');
      this.#visitors.requests = new RecentRequests(this.#stage.world.leaderMs);
    }
    for (let seconds = 0; seconds < 400 && isOpen(this.#latest()); seconds++) this.#stage.run('quietly 1');
    const { state, reason, kind } = this.#latest();
    this.log.push(`${state} ${reason ?? ''}`);
    expect(state).to.be.oneOf(this.#isBroken() ? ['failed'] : ['succeeded', 'failed']);
    if (kind === 'deploy' && [...this.#file.values()].every((tag) => answerOf(tag) === 'ok'))
      expect(state, 'a release that works').to.equal('succeeded');
    this.#run(this.#pause(random.pick([40, 200])));
  }

  #pause(seconds: number): string {
    return `quietly ${seconds * this.#patience}`;
  }

  #checkStatus(): void {
    const { view, leaderMs: nowMs } = this.#stage.world;
    const trouble = troubleSince({ view, nowMs, requests: this.#visitors.requests }, this.#latest());
    expect(trouble !== undefined, `the status "${trouble ?? 'up'}"`).to.equal(this.#isBroken());
  }

  #isBroken(): boolean {
    return [...this.#file.keys()].some((name) => !this.#stage.run(`spec ${name}`).includes(':good'));
  }

  #deployLine(): string {
    const [web, api] = [this.#file.get('web')!, this.#file.get('api')];
    const site = `web:${web},site,${this.#shape}`;
    const line = api === undefined ? `deploy ${site}` : `deploy api:${api} ${site},arg=http://api`;
    return this.#random.chance(0.25) ? `${line} on-failure=rollback` : line;
  }

  #latest(): Readonly<Deployment> {
    return historyOf(this.#stage.world.view, 'shop').at(-1)!;
  }

  #run(...lines: string[]): void {
    this.log.push(...lines);
    for (const line of lines) this.#stage.run(line);
  }
}

describe('releases that answer their visitors with errors', () => {
  const first = Number(process.env['SEED'] ?? 1);
  for (let seed = first; seed < first + Number(process.env['SEEDS'] ?? 60); seed++)
    it(`never count as up, with seed ${seed}`, () => {
      const users = new Users(new SeededRandom(seed));
      try {
        users.play();
      } catch (cause) {
        throw new Error(`${String(cause)}\n${users.log.join('\n')}`, { cause });
      }
    });
});
