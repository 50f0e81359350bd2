import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { consequenceNotes } from './consequences.js';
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

  for (const [title, tag, image] of [
    ['switches the caller once the back end runs', '2', 'demo:2'],
    ['leaves the caller as it is if the back end fails', 'bad', 'demo:1'],
    ['leaves the caller as it is if the back end crashes soon', 'lives3s', 'demo:1'],
  ])
    it(`${title}, if it is renamed`, () => {
      const stage = new Stage();
      stage.run('deploy api:1 web:1,arg=http://api');
      expect(
        historyOf(stage.world.view, 'shop')[0]!.steps.flatMap(({ after }) => after ?? []),
      ).to.have.length(0);
      stage.run('run 30');
      stage.run(`deploy backend:${tag} web:2,arg=http://backend prune=service:api`);
      expect(stage.run('spec web')).to.equal('spec: demo:1');
      stage.run('run 90');
      expect(stage.run('spec web')).to.equal(`spec: ${image}`);
    });

  for (const host of ['tasks.backend', 'backend.shop_default', 'tasks.shop_backend.shop_default'])
    it(`waits for a new back end that is called as ${host}`, () => {
      const stage = new Stage();
      for (const line of ['deploy web:1', 'run 30', `deploy backend:bad web:2,arg=http://${host}`, 'run 90'])
        stage.run(line);
      expect(stage.run('spec web')).to.equal('spec: demo:1');
    });

  for (const [need, tag, networks] of [
    ['arg=http://api', '2', ['shop_b']],
    ['needs=api', '2', ['shop_b']],
    ['arg=http://api', 'bad', ['shop_b', 'shop_a']],
  ] as const)
    it(`keeps it on the network of a renamed caller with ${need}, whose next version is ${tag}`, () => {
      const stage = new Stage();
      const networksOfApi = () =>
        stage.world.view
          .serviceByName('shop_api')!
          .spec.TaskTemplate.Networks!.map(
            ({ Target = '' }) => stage.world.view.networks.get(Target)!.spec.Name,
          );
      stage.run(`deploy network=a api:1,network=a web:1,network=a,${need}`);
      stage.run('run 30');
      stage.run(
        `deploy network=b api:1,network=b site:${tag},network=b,${need} prune=service:web${tag === '2' ? ' prune=network:a' : ''}`,
      );
      stage.run('run 1');
      expect(networksOfApi()).to.deep.equal(['shop_b', 'shop_a']);
      stage.world.checkers.push((_before, view) => {
        const hasOldCaller = [...view.tasks.all()].some(
          ({ revisionId, status }) =>
            status.state === 'running' && view.revisions.get(revisionId)?.serviceName === 'shop_web',
        );
        if (hasOldCaller) expect(networksOfApi()).to.include('shop_a');
      });
      stage.run('run 90');
      expect(networksOfApi()).to.deep.equal(networks);
      expect(stage.world.view.serviceByName('shop_web') === undefined).to.equal(tag !== 'bad');
    });

  for (const [title, api, site, waiter] of [
    ['network', 'network=b', 'network=b,arg=http://api', 'shop_web'],
    ['port', 'network=a', 'network=a,arg=http://api:81', 'shop_web'],
    ['image only', 'network=a', 'network=a,arg=http://api', 'shop_api'],
  ])
    it(`is undone with ${waiter} last, if it changes the ${title} and renames the caller`, () => {
      const stage = new Stage();
      for (const line of [
        'deploy network=a api:1,network=a web:1,network=a,arg=http://api',
        'run 30',
        `deploy network=a network=b api:2,${api} site:2,${site} prune=service:web`,
        'run 60',
        'undo',
        'run 60',
      ])
        stage.run(line);
      const { kind, state, steps } = historyOf(stage.world.view, 'shop').at(-1)!;
      const waiting = steps.filter(({ after }) => after?.length).map(({ name }) => name);
      expect([kind, state, ...waiting]).to.deep.equal(['undo', 'succeeded', waiter]);
    });

  it("warns a proxy in an undo's plan if its back end is created again", () => {
    const notesAfter = (release: string): string => {
      const stage = new Stage();
      for (const line of ['deploy api:1 proxy:1,proxies=api', 'run 30', release, 'run 30']) stage.run(line);
      const before = stage.world.view;
      stage.run('undo');
      return consequenceNotes(before, historyOf(stage.world.view, 'shop').at(-1)!).join();
    };
    expect(notesAfter('deploy proxy:1,proxies=api prune=service:api')).to.contain('--force shop_proxy');
    expect(notesAfter('deploy api:2 proxy:1,proxies=api')).to.not.contain('--force');
  });

  it('warns of another port, also beside a move that is bridged', () => {
    const stage = new Stage();
    stage.run('deploy network=a api:1,network=a web:1,network=a,arg=http://api');
    stage.run('run 30');
    const before = stage.world.view;
    stage.run('deploy network=b api:2,network=b web:2,network=b,arg=http://api:81');
    const notes = consequenceNotes(before, historyOf(stage.world.view, 'shop').at(-1)!);
    expect(notes.join()).to.contain('may not reach shop_api');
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
  const pruning = `${move('2')} prune=network:a`;
  for (const [title, lines, state, networks] of [
    ['in a deployment', [pruning], 'succeeded', ['shop_b']],
    ['in an undo', [pruning, 'undo'], 'succeeded', ['shop_a']],
    ['in an undo to an undo', [pruning, 'undo', pruning, 'undo'], 'succeeded', ['shop_a']],
    ['if its mode changes too', [move('2').replace('api:2', 'api:2,global')], 'succeeded', ['shop_b']],
    ['if only a URL names it', [move('2').replace('after=api', 'arg=http://api')], 'succeeded', ['shop_b']],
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

describe('a back end that moves between the networks of its caller', () => {
  it('stays on the old one until its new tasks run', () => {
    const stage = new Stage();
    const count = () => stage.world.view.serviceByName('shop_api')!.spec.TaskTemplate.Networks!.length;
    const deploy = (network: string) =>
      stage.run(
        `deploy network=a network=b api:1,network=${network} web:1,network=a,network=b,arg=http://api`,
      );
    deploy('b');
    stage.run('run 30');
    deploy('a');
    expect(count()).to.equal(2);
    stage.run('run 60');
    expect([count(), historyOf(stage.world.view, 'shop').at(-1)!.state]).to.deep.equal([1, 'succeeded']);
  });
});

describe("a change of a writer's mode that fails after an undo", () => {
  it('is rolled back if the image is the same', () => {
    const stage = new Stage();
    stage.run('tag 1');
    const deploy = (settings: string) => stage.run(`deploy api:1,unpinned,volume,${settings}`);
    for (const step of [() => deploy('arg=a'), () => deploy('arg=b'), () => stage.run('undo')]) {
      step();
      stage.run('run 30');
    }
    deploy('arg=c,global');
    for (let count = 0; count < 20 && stage.world.view.serviceByName('shop_api')!.spec.Mode!.Global; count++)
      for (const line of ['run 2', 'crash api']) stage.run(line);
    expect(stage.world.view.serviceByName('shop_api')!.spec.Mode).to.have.keys('Replicated');
  });
});

describe("an undo's plan", () => {
  for (const [first, next, note] of [
    ['web:1,site', 'web:1,site blog:1,site=blog', 'Service shop_blog no longer answers at blog.example.com'],
    ['web:1,exclusive', 'web:2,exclusive', 'Service shop_web is down while its only task is replaced'],
  ] as const)
    it(`says "${note}"`, () => {
      const stage = new Stage();
      for (const line of [`deploy ${first}`, 'run 30', `deploy ${next}`, 'run 30']) stage.run(line);
      const before = stage.world.view;
      stage.run('undo');
      expect(consequenceNotes(before, historyOf(stage.world.view, 'shop').at(-1)!).join()).to.contain(note);
    });
});

describe('a network that is pruned', () => {
  it('stays until the tasks of a pruned service have stopped', () => {
    const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 8_000, lifeMs: () => 0 };
    const stage = new Stage(new World(timing));
    for (const line of ['deploy network=a old:1,network=a', 'run 30']) stage.run(line);
    const { world } = stage;
    const [{ id: networkId }, { id }] = [
      world.view.networkByName('shop_a')!,
      world.view.serviceByName('shop_old')!,
    ];
    const fields = { networks: [{ networkId, address: '10.0.1.7' }] };
    world.commit([{ op: 'patch', table: 'tasks', id: world.view.tasksOfService(id)[0]!.id, fields }]);
    world.checkers.push((_before, view) => {
      if (view.tasksOfService(id).some(({ status }) => status.state === 'running'))
        expect(view.networks.get(networkId)).to.not.equal(undefined);
    });
    for (const line of ['deploy new:1 prune=service:old prune=network:a', 'run 30']) stage.run(line);
    expect(world.view.networks.get(networkId)).to.equal(undefined);
  });
});

describe('a back end that moves to another network', () => {
  for (const [then, state] of [
    [['run 180'], 'succeeded'],
    [['run 28', 'cancel', 'run 2'], 'cancelled'],
  ] as const)
    it(`stays within reach of its caller's stopping tasks, also in the undo of a deployment that has ${state === 'succeeded' ? state : 'been cancelled'}`, () => {
      const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 20_000, lifeMs: () => 0 };
      const stage = new Stage(new World(timing));
      const deploy = (name: string): string =>
        `deploy network=${name} api:1,network=${name} web:1,port=81,network=${name},arg=http://api,start-first`;
      for (const line of [deploy('a'), 'run 30']) stage.run(line);
      const { world } = stage;
      world.checkers.push((_before, view) => {
        const [api, web] = ['shop_api', 'shop_web'].map((name) => view.serviceByName(name)!);
        const reached = api!.spec.TaskTemplate.Networks!.map(({ Target }) => Target);
        for (const { status, revisionId } of view.tasksOfService(web!.id))
          if (status.state === 'running')
            expect(reached).to.include(view.revisions.get(revisionId)!.taskTemplate.Networks![0]!.Target);
      });
      for (const line of [deploy('b'), ...then, 'undo', 'run 180']) stage.run(line);
      expect(historyOf(world.view, 'shop').map(({ state }) => state)).to.deep.equal([
        'succeeded',
        state,
        'succeeded',
      ]);
    });
});
