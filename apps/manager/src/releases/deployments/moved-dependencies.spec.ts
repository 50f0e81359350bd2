import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe("a release that changes a back end's address", () => {
  for (const [title, api, web, waiter] of [
    ['network', 'network=b', 'network=b,arg=http://api', 'shop_web'],
    ['port', 'network=a', 'network=a,arg=http://api:81', 'shop_web'],
    ['network, and keeps the old one', 'network=a,network=b', 'network=b,arg=http://api', 'shop_api'],
    ['spelling', 'network=a', 'network=a,arg=http://shop_api:80/v2', 'shop_api'],
  ])
    it(`is undone with ${waiter} last, if it changes the ${title}`, () => {
      const stage = new Stage();
      for (const line of [
        'deploy network=a api:1,network=a web:1,after=api,network=a,arg=http://api',
        'run 30',
        `deploy network=a network=b api:2,${api} web:2,after=api,${web}`,
        'run 30',
        'undo',
      ])
        stage.run(line);
      const { kind, steps } = historyOf(stage.world.view, 'shop').at(-1)!;
      const waiting = steps.filter(({ after }) => after?.length).map(({ name }) => name);
      expect([kind, ...waiting]).to.deep.equal(['undo', waiter]);
    });
});

describe("a change of a back end's mode", () => {
  for (const [title, tag, options] of [
    ['succeeds', '2', ''],
    ['fails', 'bad', ''],
    ['fails with an anonymous volume', 'bad', ',scratch'],
  ])
    it(`keeps the virtual address if it ${title}`, () => {
      const stage = new Stage();
      const api = () => stage.world.view.serviceByName('shop_api')!;
      stage.run(`deploy network=a api:1,network=a${options}`);
      stage.run('run 30');
      const virtualIps = [{ networkId: stage.world.view.networkByName('shop_a')!.id, address: '10.0.1.7' }];
      const endpoint = { mode: 'vip' as const, virtualIps, ports: [] };
      stage.world.commit([{ op: 'patch', table: 'services', id: api().id, fields: { endpoint } }]);
      stage.run(`deploy network=a api:${tag},global,network=a${options}`);
      stage.run('run 120');
      expect(api().spec.Mode).to.have.keys(tag === 'bad' ? 'Replicated' : 'Global');
      expect(api().endpoint?.virtualIps).to.deep.equal(virtualIps);
    });
});

describe('a stack that moves to another network', () => {
  const move = (tag: string): string => `deploy network=b api:2,network=b web:${tag},after=api,network=b`;
  for (const [title, lines, state, networks] of [
    ['in a deployment', [`${move('2')} prune=network:a`], 'succeeded', ['shop_b']],
    ['in an undo', [`${move('2')} prune=network:a`, 'undo'], 'succeeded', ['shop_a']],
    ['if the caller fails', [move('bad')], 'failed', ['shop_a', 'shop_b']],
    ['if a failure is fixed', [move('bad'), move('2')], 'succeeded', ['shop_b']],
    ['if a failure is undone', [move('bad'), 'undo'], 'succeeded', ['shop_a']],
  ] as const)
    it(`keeps the back end within its caller's reach ${title}`, () => {
      const stage = new Stage();
      const { world } = stage;
      const networksOf = (name: string) =>
        world.view
          .serviceByName(name)!
          .spec.TaskTemplate.Networks!.map(({ Target }) => world.view.networks.get(Target!)!.spec.Name);
      stage.run('deploy network=a api:1,network=a web:1,after=api,network=a');
      stage.run('run 30');
      world.checkers.push(
        () => void expect(networksOf('shop_api')).to.include.members(networksOf('shop_web')),
      );
      for (const line of lines.flatMap((each) => [each, 'run 90']))
        expect(stage.run(line)).not.to.contain('refused');
      expect(historyOf(world.view, 'shop').at(-1)!.state).to.equal(state);
      expect(networksOf('shop_api')).to.have.members([...networks]);
    });
});
