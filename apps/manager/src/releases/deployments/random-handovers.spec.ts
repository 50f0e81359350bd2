/** Each rule for the order of steps is tested alone elsewhere. Together they could make a deployment wait for itself. */
import { SeededRandom } from '#libs/sim';
import type { ClusterView } from '#libs/model';
import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 60);

/** A stack whose port, site and volume each have a random owner. It prunes whatever it leaves out. */
function releaseOf(random: SeededRandom, view: ClusterView, tag: number): string {
  const maybe = (probability: number, text: string): string[] => (random.chance(probability) ? [text] : []);
  const keys = [...maybe(0.7, 'a'), ...maybe(0.7, 'b')];
  keys.splice(random.below(keys.length + 1), 0, random.pick(['c', 'c', 'd']));
  const [port, site] = [random.chance(0.5) && random.pick(keys), random.chance(0.6) && random.pick(keys)];
  const writers = keys.filter(() => random.chance(0.5));
  const hasJob = random.chance(0.6);
  const services = keys.map((key, at) =>
    [
      `${key}:${random.chance(0.08) ? 'crash' : random.pick([1, tag, tag])}`,
      ...(key === port ? ['port=8080'] : []),
      ...(key === site ? ['site'] : []),
      ...(writers.includes(key)
        ? ['volume', ...maybe(0.5, 'exclusive')]
        : [...maybe(0.3, 'start-first'), ...maybe(0.1, 'manual')]),
      ...maybe(0.07, 'replicas=0'),
      ...keys.slice(0, at).flatMap((other) => maybe(0.25, `after=${other},needs=${other}:started`)),
      ...(hasJob ? maybe(0.8, 'after=job,needs=job:completed') : []),
    ].join(),
  );
  if (hasJob)
    services.push([`job:${random.chance(0.1) ? 'crash' : `done${tag}`},job`, ...maybe(0.8, 'volume')].join());
  const pruned = [...view.services.all()].flatMap(({ spec }) => {
    const key = spec.Name.replace('shop_', '');
    if (key === 'job' ? hasJob : keys.includes(key)) return [];
    return `prune=service:${key}${port && spec.EndpointSpec?.Ports?.length ? ':first' : ''}`;
  });
  return ['deploy', ...services, ...pruned, ...maybe(0.3, 'on-failure=rollback')].join(' ');
}

describe('deployments that hand ports, sites and volumes over at random', () => {
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
    it(`each come to an end: SEED=${seed}`, () => {
      const [random, stage] = [new SeededRandom(seed), new Stage()];
      const latest = () => historyOf(stage.world.view, 'shop').at(-1);
      const script: string[] = [];
      const play = (line: string): void => {
        script.push(line);
        stage.run(line);
      };
      // A release with two writers of an exclusive volume is refused.
      for (let tag = 1; tag <= 4 || (latest() === undefined && tag < 20); tag++) {
        play(tag > 2 && random.chance(0.35) ? 'undo' : releaseOf(random, stage.world.view, tag));
        play(`run ${random.below(8)}`);
        if (random.chance(0.15) && latest()?.state === 'running') play('cancel');
        for (let round = 0; round < 40 && latest()?.state === 'running'; round++) stage.run('run 15');
        play('run 15');
        const waits = latest()?.steps.map(({ name, text }) => `${name}: ${text}`) ?? [];
        expect(latest()?.state, [...script, ...waits].join('\n')).not.to.equal('running');
      }
      expect(latest(), 'a deployment that was accepted').not.to.equal(undefined);
    });
});
