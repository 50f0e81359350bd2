import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { stackOf, withWeb } from '../testing/example-project.js';
import { jobWriterLines, removalConsequences, takeoverConsequences, takesSite } from './changes.js';
import { consequencesOf } from './consequences.js';
import { planStack } from './plan.js';
import { deployed, imagesOf } from '../testing/example-cluster.js';

describe('the consequences of a plan', () => {
  const only = 'is down while its only task is replaced (stop-first)';
  const backedUp = (schedule: string) => `volumes: [data:/data]\nlabels: {enxame.backup: "${schedule}"}`;
  const route = 'labels: {enxame.http: a.test}';
  const startFirst = 'update_config: {order: start-first}';
  const labelled = (labels: string) => `user: a\ndeploy: {labels: {${labels}}}`;
  const site = (more: string) => labelled(`enxame.http: a.test, ${more}`);
  const saved = (more: string) => `volumes: [data:/data]\n${labelled(`enxame.backup: "@daily", ${more}`)}`;
  const router = (name: string, middlewares: string) =>
    labelled(
      `traefik.http.routers.${name}.rule: "Host(\`a.test\`)", traefik.http.routers.${name}.middlewares: "${middlewares}"`,
    );
  const hostPort = 'ports: [{target: 80, published: 8080, mode: host}]';
  const moves = 'its host port 8080/tcp may move to another node';
  const on = (node: string) => `${hostPort}\ndeploy: {placement: {constraints: [node.hostname==${node}]}}`;
  const cases: [before: string, after: string, expected: string[]][] = [
    ['deploy: {replicas: 3}', 'deploy: {replicas: 1}', ['goes from 3 replicas to 1']],
    [
      'volumes: ["data:/d"]',
      'volumes: ["data:/d"]\ndeploy: {replicas: 2}',
      ['gets several replicas that write to volume shop_data, which damages most databases'],
    ],
    [
      'volumes: ["/srv/d:/d"]',
      'volumes: ["/srv/d:/d"]\ndeploy: {replicas: 2}',
      [
        'gets several replicas that write to /srv/d, which damages most databases. A replica on another node may get other files',
      ],
    ],
    ['deploy: {replicas: 1}', 'deploy: {replicas: 3}', []],
    ['user: a', 'user: b\ndeploy: {replicas: 0}', ['stops, because it has 0 replicas']],
    ['user: a', 'user: b', [only]],
    [
      'ports: [80:80]\nvolumes: [/d]',
      'ports: [80:80]',
      ['is down while its only task is replaced (its data has one writer at a time)'],
    ],
    [
      'ports: [81:1883]',
      'user: b\nports: [81:1883]',
      [`${only}. To avoid that, set update_config.order: start-first`],
    ],
    ['ports: [8080:80]', hostPort, [only, 'publishes 8080/tcp only on the nodes that run its tasks']],
    [`user: a\n${hostPort}`, `user: b\n${hostPort}`, [only, moves]],
    [
      `user: a\n${hostPort}\ndeploy: {replicas: 2}`,
      `user: b\n${hostPort}\ndeploy: {replicas: 2}`,
      ['its host port 8080/tcp does not answer on a node while the task there is replaced', moves],
    ],
    [`user: a\n${on('a')}`, `user: b\n${on('a')}`, [only]],
    [`user: a\nvolumes: [data:/d]\n${hostPort}`, `user: b\nvolumes: [data:/d]\n${hostPort}`, [only]],
    [
      on('a'),
      on('b'),
      ['is down while its only task moves, if its node does not meet the new constraints', moves],
    ],
    [
      'networks: {default: {aliases: [postgres, pg]}}',
      'networks: {default: {aliases: [PG]}}',
      [only, 'no longer has the name postgres on network shop_default'],
    ],
    ['container_name: postgres', 'user: a', [only, 'no longer has the name postgres']],
    ['user: a', 'network_mode: host', [only, 'can no longer be reached on network shop_default']],
    [`user: a\n${route}`, `user: b\n${route}`, []],
    ['user: a', 'user: a\ndeploy: {labels: {a: b}, placement: {max_replicas_per_node: 2}}', []],
    [
      'user: a',
      'user: a\ndeploy: {placement: {constraints: [node.role==worker]}}',
      ['is down while its only task moves, if its node does not meet the new constraints'],
    ],
    [
      'user: a',
      `user: b\nvolumes: [data:/data]\ndeploy: {${startFirst}, labels: {enxame.volumes.exclusive: "true"}}`,
      ['is down while its only task is replaced (its data has one writer at a time)'],
    ],
    [
      'user: a',
      `user: b\nports: [{target: 80, published: 8080, mode: host}]\ndeploy: {${startFirst}}`,
      [
        'is down while its only task is replaced, unless another node has its host port free',
        'opens 8080/tcp to everybody who can reach the nodes',
      ],
    ],
    [
      'deploy: {replicas: 3, labels: {enxame.scale: 3..5}}',
      'deploy: {replicas: 3, labels: {enxame.scale: 1..2}}',
      ['goes from 3 replicas to 2'],
    ],
    ['user: a\ndeploy: {replicas: 2}', 'user: b\ndeploy: {replicas: 2}', []],
    [
      'user: a\ndeploy: {replicas: 2}',
      'user: b\ndeploy: {replicas: 2, update_config: {parallelism: 0}}',
      ['is down while all its tasks are replaced at once (stop-first)'],
    ],
    ['user: a', 'user: a\ndeploy: {mode: global}', ['is down until its new tasks have started']],
    [backedUp('@daily'), backedUp('off'), [only, 'its volumes are no longer backed up']],
    [backedUp('@daily'), backedUp('@daily'), []],
    ['user: a', labelled('enxame.cron: "@daily"'), ['stops, and then runs only on its schedule']],
    [site('enxame.http.allow: 10.0.0.0/8'), site(''), ['its sites open to every address']],
    [
      site('enxame.http.allow: 10.0.0.0/8'),
      site('enxame.http.allow: 0.0.0.0/0'),
      ['its sites open to every address'],
    ],
    [
      site('enxame.http.allow: 10.0.0.1'),
      site('enxame.http.allow: 10.0.0.0/8'),
      ['its sites admit 10.0.0.0/8 instead of 10.0.0.1'],
    ],
    [site('enxame.http.auth: users'), site(''), ['its sites no longer ask for a login']],
    [site('enxame.http.auth: users'), labelled(''), ['no longer answers at a.test']],
    [labelled('enxame.http: "a.test,b.test/x"'), site(''), ['no longer answers at b.test/x']],
    [labelled('enxame.http: "a.test/x,b.a.test"'), labelled('enxame.http: "a.test,*.a.test"'), []],
    [
      router('r', 'zip,login@swarm'),
      router('r', 'zip'),
      ['its requests no longer pass the middleware login'],
    ],
    [router('r', 'login'), router('renamed', 'login@swarm'), []],
    [router('r', 'login'), site(''), ['its requests no longer pass the middleware login']],
    [
      ...(['/a', '/b'].map((path) =>
        labelled(
          `traefik.http.routers.r.rule: "Host(\`a.test\`) && Path(\`${path}\`)", traefik.http.routers.r.middlewares: login`,
        ),
      ) as [string, string]),
      ['its middlewares for Host(`a.test`) && Path(`/a`) now apply to Host(`a.test`) && Path(`/b`) instead'],
    ],
    [router('r', 'login'), labelled(''), ['no longer answers at a.test']],
    [
      saved(''),
      saved('enxame.backup.keep: "1"'),
      ['its older backups may be deleted, because it keeps 1 instead of 24h,7d,4w,6m'],
    ],
    [saved('enxame.backup.keep: 7d'), saved(''), []],
    [
      saved(''),
      saved('enxame.backup.exclude: /data/a, enxame.backup.drill: "off"'),
      ['its backups leave out /data/a', 'its backups are no longer tested'],
    ],
    [saved('enxame.standby: 1m'), saved('enxame.standby: "off"'), ['its volumes no longer have a standby']],
  ];
  for (const [before, after, expected] of cases)
    it(`are ${expected.length} for ${JSON.stringify(before)} to ${JSON.stringify(after)}`, () => {
      const [old, next] = [before, after].map((keys) => stackOf(withWeb(keys, 'volumes: {data: }')));
      const plan = planStack(next!, deployed(old!), imagesOf(next!));
      expect(plan.services.flatMap((each) => consequencesOf(each))).to.deep.equal(expected);
    });

  it("include a hook that writes to its service's exclusive volume", () => {
    const linesOf = (labels: string, mount = 'data:/a', waits = true): string => {
      const keys = `volumes: ['${mount}']\npre_start: [{command: x}]\n${labelled(labels)}`;
      const [hook, web] = stackOf(withWeb(keys, 'volumes: {data: }')).services;
      return jobWriterLines(
        hook!.spec,
        [{ before: web!.spec, after: web!.spec }],
        waits ? [web!.spec.Name] : [],
      ).join();
    };
    const exclusive = "enxame.volumes.exclusive: 'true'";
    expect(linesOf(exclusive)).to.match(/^stops \w+_web while it runs/);
    expect(linesOf(exclusive, 'data:/a', false)).to.match(
      /^writes to the exclusive volume \w+_data while \w+_web does/,
    );
    expect([linesOf(''), linesOf(exclusive, 'data:/a:ro')]).to.deep.equal(['', '']);
  });

  it('include a job beside a writer of an exclusive volume that is only being created', () => {
    const keys = `volumes: ['data:/a']\npre_start: [{command: x}]\n${labelled("enxame.volumes.exclusive: 'true'")}`;
    const [hook, web] = stackOf(withWeb(keys, 'volumes: {data: }')).services.map(({ spec }) => spec);
    const linesOf = (job: Partial<ServiceSpec>, waits: boolean, ...others: ServiceSpec[]): string =>
      jobWriterLines(
        { ...hook!, Labels: {}, ...job },
        [web!, ...others].map((after) => ({ after })),
        waits ? [web!.Name] : [],
      ).join();
    expect(linesOf({}, true)).to.equal('');
    expect(linesOf({}, false)).to.include('depend on this job');
    expect(linesOf({ Mode: { ReplicatedJob: { MaxConcurrent: 2 } } }, true)).to.include('take turns');
    const dump = {
      ...hook!,
      Name: 'dump',
      Labels: { 'enxame.cron': '@daily', 'enxame.volumes.exclusive': 'true' },
    };
    expect(linesOf({}, true, dump)).to.equal('');
    const Mounts = [{ Type: 'bind' as const, Source: '/srv/data', Target: '/a' }];
    const TaskTemplate = { ContainerSpec: { Image: 'app', Mounts } };
    expect(linesOf({ TaskTemplate }, true, { ...dump, TaskTemplate })).to.include('has a schedule');
  });

  it('include the guard that a route leaves behind when it goes to another service', () => {
    const [guarded, open] = ['enxame.http.auth: users', ''].map(
      (more) => stackOf(withWeb(site(more))).services[0]!.spec,
    );
    expect(takeoverConsequences({ after: open }, [{ before: guarded }])).to.deep.equal([
      `takes a route from ${guarded!.Name}, and its sites no longer ask for a login`,
    ]);
    expect(removalConsequences(guarded!, [{ after: open }])).to.deep.equal([]);
    expect(removalConsequences(guarded!, []).join()).to.match(/^no longer answers at .* without its guards$/);
  });

  it('include the guard that a port leaves behind when it goes to another service', () => {
    const [guarded, open] = ['enxame.ports.allow: 10.0.0.0/8', ''].map(
      (labels) => stackOf(withWeb(`ports: [8205:80]\n${labelled(labels)}`)).services[0]!.spec,
    );
    const downtime = `takes a port from ${guarded!.Name}, with downtime until it has started`;
    expect(
      [open, guarded].map((after) => takeoverConsequences({ after }, [{ before: guarded }])),
    ).to.deep.equal([
      [downtime, `takes a port from ${guarded!.Name}, and its published ports open to every address`],
      [downtime],
    ]);
  });

  it("include a route that its old owner's next version has to serve", () => {
    const specOf = (Name: string, Labels = {}) => ({ Name, Labels, TaskTemplate: {} });
    const route = { 'enxame.http': 'a.test' };
    const giver = { before: specOf('old', route), after: specOf('old') };
    const linesOf = (labels: object) =>
      takeoverConsequences({ after: specOf('new', labels) }, [giver]).join();
    expect(linesOf(route)).to.equal('');
    const guarded = specOf('old', { ...route, 'enxame.http.auth': 'users' });
    expect(
      takeoverConsequences({ after: specOf('new', { 'enxame.http': 'a.test/x' }) }, [
        { before: guarded, after: guarded },
      ]).join(),
    ).to.include('no longer ask for a login');
    for (const labels of [
      { 'enxame.http': 'a.test/static' },
      { 'traefik.http.routers.r.rule': 'Host(`a.test`) || Host(`b.test`)' },
    ])
      expect([labels, { ...labels, 'enxame.depends-on': 'old' }].map(linesOf).join('|')).to.match(
        /^\|takes a route from old only at the end/,
      );
    expect(linesOf({ ...route, 'enxame.depends-on': 'old' })).to.include('from old only at the end');
  });

  it('include routes that pass between Traefik labels and enxame.http', () => {
    const specOf = (labels: string) => stackOf(withWeb(`labels: {${labels}}`)).services[0]!.spec;
    const giver = { before: specOf('traefik.http.routers.r.rule: "Host(`a.test`)"'), after: specOf('') };
    expect(takesSite({ after: specOf('enxame.http: a.test') }, giver)).to.equal(true);
    expect(takesSite({ after: specOf('enxame.http: b.test') }, giver)).to.equal(false);
    for (const rule of [
      'Host(`b.test`) || Host(`A.test`)',
      'Host(`b.test`, `a.test`)',
      'Host(`a.test`) && PathPrefix(`/`)',
    ])
      expect(takesSite({ after: specOf(`traefik.http.routers.s.rule: "${rule}"`) }, giver), rule).to.equal(
        true,
      );
  });

  it('include what a port has to wait for after its old owner has given it up', () => {
    const specOf = (Name: string, needs = '') => ({
      Name,
      Labels: { 'enxame.depends-on': needs },
      TaskTemplate: {},
    });
    const EndpointSpec = { Ports: [{ PublishedPort: 80 }] };
    const lineFor = (needs: string): string =>
      takeoverConsequences({ after: { ...specOf('new', 'job'), EndpointSpec } }, [
        { before: { ...specOf('old'), EndpointSpec }, after: specOf('old') },
        { after: specOf('job', needs) },
      ]).join();
    expect(lineFor('old')).to.equal(`${lineFor('db')}, which includes the wait for job`);
  });

  it('include no downtime for a new ingress port beside a new placement', () => {
    const [old, next] = ['ports: [80:80]', 'ports: [81:80]'].map((keys, index) =>
      stackOf(withWeb(`${keys}\ndeploy: {placement: {max_replicas_per_node: ${index + 2}}}`)),
    );
    expect(
      planStack(next!, deployed(old!), imagesOf(next!)).services.flatMap((each) => consequencesOf(each)),
    ).to.deep.equal(['opens 81/tcp to everybody who can reach the nodes', 'no longer publishes 80/tcp']);
  });

  it('include the tasks that a global service loses to a new constraint', () => {
    const [old, next] = ['', ', placement: {constraints: [node.role==worker]}'].map((more) =>
      stackOf(withWeb(`deploy: {mode: global${more}}`)),
    );
    const cluster = deployed(old!);
    cluster.services[0]!.ServiceStatus = { DesiredTasks: 3 };
    expect(
      planStack(next!, cluster, imagesOf(next!)).services.flatMap((each) => consequencesOf(each)),
    ).to.deep.equal(['stops on the nodes that do not meet its new constraints']);
  });
});

describe("the plan of a change of mode beside an image's VOLUME", () => {
  it('says that the data is lost', () => {
    const cluster = { ...deployed(stackOf(withWeb(''))), withAnonymousVolumes: ['shop_web'] };
    const next = stackOf(withWeb('deploy: {mode: global}'));
    const { services, data } = planStack(next, cluster, imagesOf(next));
    expect(consequencesOf(services[0]!, data)).to.include(
      'loses the data of its anonymous volumes once the deployment has succeeded',
    );
  });
});
