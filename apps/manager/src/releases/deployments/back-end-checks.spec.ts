import { anyPort, isWanted } from '#libs/model';
import { expect } from 'chai';
import { setImmediate } from 'node:timers/promises';
import { itemsOfTask } from '../../cluster/sessions/assignment-items.js';
import { PortAdviser } from '../../traffic/awaited-ports.js';
import { BackEndChecks, calledPortsOf, routedPortsOf } from './back-end-checks.js';
import { deployments, historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe("the check of a deployment's back end", () => {
  let stage: Stage;
  let checks: BackEndChecks;
  let works: (tag: string) => boolean;
  const api = 'api:V,replicas=2,one-by-one';
  const usual = `${api} web:0,site,arg=http://api:8080/v1`;

  function release(services: string): void {
    works = () => true;
    stage = new Stage();
    checks = new BackEndChecks(async ({ revisionId }, greetings) => {
      const tag = stage.world.view.revisions
        .get(revisionId)!
        .taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1]!;
      return {
        speaks: Object.fromEntries(greetings.map((each) => [each.split(':', 2).join(':'), works(tag)])),
      };
    });
    // The callers keep their connections, so the site shows nothing.
    stage.visitors = Object.assign(new Visitors(4, () => 'ok'), { backEnds: checks });
    for (const line of [
      `deploy ${services.replaceAll('V', '1')}`,
      'run 40',
      `deploy ${services.replaceAll('V', '2')}`,
      'run 0.5',
    ])
      stage.run(line);
  }

  function greetings(): Promise<string[]> {
    const { view } = stage.world;
    const { id, revisionId } = view.serviceByName('shop_api')!;
    return checks.greetingsFor(
      view,
      view.tasksOfService(id).findLast((task) => task.revisionId === revisionId)!,
    );
  }

  const asked = ['root:8080:api'];
  for (const [services, expected] of [
    [usual, asked],
    [usual.replace('api:V', 'api:V,checked'), asked],
    [`${api} web:0,arg=HTTP://me:pass@shop_api/`, ['root:80:shop_api']],
    [`${api} web:0,arg=redis://api:6379,arg=https://api,arg=http://api.example.com`, []],
    [`${api} web:0,site,proxies=api`, asked],
    [`${api},arg=http://api:8080`, []],
    [`${api},port=8081`, ['root:80:localhost']],
    [`${api},port=8081 web:0,arg=http://api:8080`, asked],
    [`${api},site web:0,arg=http://api:8080`, ['root:80:shop.example.com/']],
    [`${api},site web:0,path=/app`, ['root:80:shop.example.com/!/app']],
    [`${api},site,checked web:0`, ['root:80:shop.example.com/']],
    [`${api},site web:0 migrate:doneV,job,after=api`, ['ready:80:shop.example.com/']],
    [`${api},site,canary web:0`, ['root:80:shop.example.com/']],
    ['api:V,replicas=2,site,in-turn,continue web:0', ['ready:80:shop.example.com/']],
    [`${usual} migrate:doneV,job,after=api`, ['ready:8080:api']],
  ] as const)
    it(`asks a new task for ${expected.join(' and ') || 'nothing'} in ${services}`, async () => {
      release(services);
      expect(await greetings()).to.deep.equal(expected);
    });

  for (const [services, expected] of [
    [`${api},site web:0`, ['root:80:shop.example.com/', 'page:80:shop.example.com/']],
    [`${api},site web:0 migrate:doneV,job,after=api`, ['ready:80:shop.example.com/']],
    [usual, asked],
  ] as const)
    it(`asks for ${expected.join(' and ')} if there was a page in ${services}`, async () => {
      release(services);
      const open = deployments.find(stage.world.view, 'open', 'shop')!;
      const steps = open.steps.map((step) => ({ ...step, hadPage: true as const }));
      stage.world.commit([deployments.patch(open, { steps })]);
      expect(await greetings()).to.deep.equal(expected);
    });

  it('asks for the path of a route that has one', async () => {
    release(`${api},site web:0`);
    const { view } = stage.world;
    const service = view.serviceByName('shop_api')!;
    const Labels = { ...service.spec.Labels, 'enxame.http': '*.a.test/v1/users,*.a.test/v1' };
    const ports = routedPortsOf(view, { ...service, spec: { ...service.spec, Labels } }, 0);
    expect([...ports]).to.deep.equal([[80, 'www.a.test/v1']]);
  });

  it('asks the task of a rollback that outlasts its deployment, if its own version answers', async () => {
    release('api:V,site,replicas=3,in-turn web:0');
    works = (tag) => tag === '1';
    for (const line of ['run 4', 'cancel', 'run 0.5']) stage.run(line);
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('cancelled');
    expect(await greetings()).to.deep.equal(['ready:80:shop.example.com/']);
    stage.run('run 30');
    expect(await greetings()).to.deep.equal([]);
  });

  it('keeps a cancelled version that works from one that a migration has broken', async () => {
    release('api:V,site,replicas=3,one-by-one web:0');
    const open = historyOf(stage.world.view, 'shop').at(-1)!;
    const steps = open.steps.map((step) => ({ ...step, answeredBefore: true as const }));
    stage.world.commit([deployments.patch(open, { steps })]);
    works = (tag) => tag === '2';
    for (const line of ['run 8', 'spoil 1 crash', 'cancel', 'run 0.1']) stage.run(line);
    expect(await greetings()).to.deep.equal(['root:80:shop.example.com/']);
    stage.run('run 30');
    expect(stage.world.view.serviceByName('shop_api')!.updateStatus?.state).to.equal('rollback_paused');
    const { view } = stage.world;
    const retry = [...view.tasks.all()].find((task) => isWanted(task) && task.cause === 'restart')!;
    expect(itemsOfTask(view, retry, ({ desiredState }) => desiredState)[0]).to.include({ isUpdate: true });
    expect(await greetings()).to.deep.equal(['root:80:shop.example.com/']);
  });

  for (const later of ['web:1', 'web:0 migrate:crash,job'])
    it(`asks the task of an undo by hand after a deployment that only changed ${later}`, async () => {
      const site = 'api:V,site,replicas=2,one-by-one';
      release(`${site} web:0`);
      for (const line of [
        'run 40',
        `deploy ${site.replace('V', '2')} ${later}`,
        'run 40',
        'undo-service api',
        'run 0.5',
      ])
        stage.run(line);
      expect(await greetings()).to.deep.equal(['root:80:shop.example.com/']);
    });

  it('asks the task of an undo by hand if the service has no deployment', async () => {
    release('api:V,site,replicas=2,one-by-one web:0');
    stage.run('run 40');
    stage.world.commit(
      historyOf(stage.world.view, 'shop').map(({ id, version }) => deployments.delete(id, version)),
    );
    for (const line of ['undo-service api', 'run 0.5']) stage.run(line);
    expect(await greetings()).to.deep.equal(['root:80:shop.example.com/']);
  });

  it('asks the task of an undo by hand, also after an earlier one was taken back', async () => {
    release('api:V,site,replicas=2,one-by-one web:0');
    for (const line of [
      'run 40',
      'spoil 1 crash',
      'undo-service api',
      'run 40',
      'spoil 1 fine',
      'undo-service api',
    ])
      stage.run(line);
    expect(await greetings()).to.deep.equal(['root:80:shop.example.com/']);
  });

  for (const hasCrashed of [false, true])
    it(`${hasCrashed ? 'does not ask' : 'asks'} the first task of a rollback from a version that ${hasCrashed ? 'crashes' : 'runs'}`, async () => {
      release('api:V,site,replicas=2,start-first,rollback web:0');
      stage.run('run 3');
      const { view } = stage.world;
      const service = view.serviceByName('shop_api')!;
      const tasks = view.tasksOfService(service.id).filter(isWanted);
      // After a migration, the old tasks fail and are replaced at once.
      for (const { id, revisionId } of tasks)
        if (revisionId !== service.revisionId)
          stage.world.commit([{ op: 'patch', table: 'tasks', id, fields: { desiredState: 'shutdown' } }]);
      if (hasCrashed)
        stage.world.failTask(tasks.find(({ revisionId }) => revisionId === service.revisionId)!);
      else stage.run('cancel');
      stage.run('run 0.1');
      expect(await greetings()).to.deep.equal(hasCrashed ? [] : ['ready:80:shop.example.com/']);
    });

  it('does not ask the tasks of an undo from a proven version that keeps crashing', async () => {
    release('api:V,site,replicas=2,one-by-one web:0');
    for (const line of ['run 40', 'crash api', 'run 4', 'crash api', 'run 4', 'undo', 'run 0.1'])
      stage.run(line);
    expect(await greetings()).to.deep.equal([]);
  });

  it('has a new task wait for the port that its callers will use, if its predecessor has another', async () => {
    release(`${api} web:V,site,arg=http://api:808V`);
    const { view } = stage.world;
    const { id, revisionId } = view.serviceByName('shop_api')!;
    const task = view.tasksOfService(id).find((each) => each.revisionId === revisionId)!;
    const awaitedBeside = async (...open: number[]) => {
      const adviser = new PortAdviser({
        view: () => view,
        listenersOf: async () => open.map((port) => ({ port, isLoopback: false })),
        oldVersionOf: () => undefined,
        calledPortsOf: (each) => calledPortsOf(view, each),
      });
      return (await adviser.answer(task.nodeId!, { taskId: task.id, exposedPort: 0 })).otherPorts;
    };
    expect([await awaitedBeside(8081), await awaitedBeside(8082, 9090)]).to.deep.equal([
      [8082],
      [8082, 9090],
    ]);
  });

  it('has a renamed back end wait for its port, because its callers and the pruning follow it', async () => {
    release('apiV:1 web:V,site,arg=http://apiV:8080');
    const { view } = stage.world;
    const [task] = view.tasksOfService(view.serviceByName('shop_api2')!.id);
    const adviser = new PortAdviser({
      view: () => view,
      listenersOf: async () => [],
      oldVersionOf: () => undefined,
      calledPortsOf: (each) => calledPortsOf(view, each),
    });
    expect(await adviser.answer(task!.nodeId!, { taskId: task!.id, exposedPort: 0 })).to.deep.include({
      entryPorts: [8080],
      otherPorts: [8080],
      failsAfterMs: 300_000,
    });
  });

  it('has a back end that only a config names wait for any port, without failing', async () => {
    release('apiV:1 web:0,site,proxies=apiV');
    const { view } = stage.world;
    const [task] = view.tasksOfService(view.serviceByName('shop_api2')!.id);
    const adviser = new PortAdviser({
      view: () => view,
      listenersOf: async () => [],
      oldVersionOf: () => undefined,
      calledPortsOf: (each) => calledPortsOf(view, each),
    });
    expect(await adviser.answer(task!.nodeId!, { taskId: task!.id, exposedPort: 0 })).to.deep.include({
      entryPorts: [anyPort],
      failsAfterMs: 0,
    });
    const web = historyOf(view, 'shop')
      .at(-1)!
      .steps.find(({ name }) => name === 'shop_web')!;
    expect(web.text).to.equal('waiting for shop_api2');
  });

  it('asks a renamed back end what the pruned one answers', async () => {
    release('api:1 web:0,site,arg=http://api:8080');
    stage.run('run 30');
    stage.run('deploy next:2 web:0,site,arg=http://next:8080 prune=service:api');
    const { view } = stage.world;
    const [task] = view.tasksOfService(view.serviceByName('shop_next')!.id);
    expect(await checks.greetingsFor(view, task!)).to.deep.equal(['root:8080:next']);
  });

  it('has a renamed site answer as the pruned one does, because that goes at its first request', async () => {
    release('web:1,site');
    stage.run('run 30');
    stage.run('deploy front:2,site,checked prune=service:web');
    const { view } = stage.world;
    const [task] = view.tasksOfService(view.serviceByName('shop_front')!.id);
    const adviser = new PortAdviser({
      view: () => view,
      listenersOf: async () => [],
      oldVersionOf: () => undefined,
      greetingsFor: (each) => checks.greetingsFor(view, each),
    });
    const awaited = () => adviser.answer(task!.nodeId!, { taskId: task!.id, exposedPort: 0 });
    expect(await awaited()).to.deep.include({
      otherPorts: [80],
      greetings: ['root:80:shop.example.com/'],
    });
    works = () => false;
    expect(await awaited()).to.deep.include({ entryPorts: [], otherPorts: [], greetings: [] });
  });

  it('asks a back end that is renamed together with its caller', async () => {
    release('api:1 web:0,site,arg=http://api:8080');
    stage.run('run 30');
    stage.run('deploy next:slow www:0,site,arg=http://next:8080 prune=service:api prune=service:web');
    // The back end's node asks again and again, also after the caller has proven itself.
    stage.run('run 10');
    const { view } = stage.world;
    const [task] = view.tasksOfService(view.serviceByName('shop_next')!.id);
    expect(await checks.greetingsFor(view, task!)).to.deep.equal(['root:8080:next']);
  });

  for (const [first, ending] of [
    ['crash', 'run 1'],
    ['2', 'cancel'],
  ])
    it(`checks a renamed back end again after a try with the image ${first} that ends by "${ending}"`, async () => {
      const deploy = (tag = '2') => `deploy next:${tag} web:0,site,arg=http://next:8080 prune=service:api`;
      release('api:1 web:0,site,arg=http://api:8080');
      for (const line of ['run 30', deploy(first), 'run 0.5', ending!, 'run 90', deploy(), 'run 0.5'])
        stage.run(line);
      const { view } = stage.world;
      const task = view.tasksOfService(view.serviceByName('shop_next')!.id).find(isWanted)!;
      expect(itemsOfTask(view, task, ({ desiredState }) => desiredState)[0]).to.include({ isUpdate: true });
      expect(calledPortsOf(view, task)).to.deep.equal([8080]);
      expect(await checks.greetingsFor(view, task)).to.deep.equal(['root:8080:next']);
    });

  it("stays while the old tasks' nodes cannot be asked, and ends when those tasks fail too", async () => {
    release(usual);
    await greetings();
    works = () => {
      throw new Error('unreachable');
    };
    expect(await greetings()).to.deep.equal(asked);
    works = () => false;
    expect(await greetings()).to.deep.equal([]);
  });

  const stories: [
    what: string,
    works: (tag: string, second: number) => boolean,
    outcome: [string, newTasks: number],
  ][] = [
    ['fails after its first answers', (tag, second) => tag === '1' || second < 3, ['failed', 1]],
    ['fails every other time', (tag, second) => tag === '1' || second % 2 < 1, ['failed', 1]],
    ['fails for a moment', (tag, second) => tag === '1' || second < 3 || second > 6, ['succeeded', 2]],
    ['fails like the old one', (_, second) => second < 3, ['succeeded', 2]],
    ['breaks the old one', (tag) => tag === '2', ['succeeded', 2]],
  ];
  for (const silent of ['1', '2'])
    stories.push([
      `fails, and then the node of version ${silent} does not answer`,
      (tag, second) => {
        if (tag === silent && second > 5) throw new Error('unreachable');
        return tag === '1';
      },
      ['failed', 1],
    ]);
  for (const [what, answer, outcome] of stories)
    it(`has ${outcome[0]} if the new version ${what}`, async () => {
      release(usual);
      let most = 0;
      for (let second = 0; second < 40; second += 0.5) {
        works = (tag) => answer(tag, second);
        stage.run('run 0.5');
        await setImmediate();
        most = Math.max(most, stage.run('show').split('demo:2 running').length - 1);
      }
      expect([historyOf(stage.world.view, 'shop').at(-1)!.state, most]).to.deep.equal(outcome);
    });

  for (const [site, broken, outcome] of [
    ['error', '2', ['failed', 1]],
    ['ok', '2', ['succeeded', 4]],
    // The new version has migrated the database at its start.
    ['error', '1', ['succeeded', 4]],
  ] as const)
    it(`has ${outcome[0]} beside a health check if version ${broken} fails GET /, and the site shows: ${site}`, async () => {
      release('api:V,replicas=4,one-by-one,checked web:0,site,arg=http://api:8080');
      const { requests } = stage.visitors!;
      const visitors = new Visitors(4, (_, tag) => (tag === broken ? site : 'ok'));
      stage.visitors = Object.assign(visitors, { requests, backEnds: checks });
      works = (tag) => tag !== broken;
      let most = 0;
      for (let second = 0; second < 40; second += 0.5) {
        stage.run('run 0.5');
        await setImmediate();
        most = Math.max(most, stage.run('show').split('demo:2 running').length - 1);
      }
      expect([historyOf(stage.world.view, 'shop').at(-1)!.state, most]).to.deep.equal(outcome);
    });
});
