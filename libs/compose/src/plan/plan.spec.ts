import { imageLabel, plainVolumeLabel, shownServiceSpec } from '#libs/model';
import { expect } from 'chai';
import type { Stack } from '../convert/stack.js';
import { stackOf, withWeb } from '../testing/example-project.js';
import {
  cutOffLines,
  jobWriterLines,
  removalConsequences,
  takeoverConsequences,
  takesSite,
} from './changes.js';
import type { ClusterState, LiveService, LiveTask } from './cluster.js';
import { consequencesOf } from './consequences.js';
import type { Images } from './images.js';
import { changeBetween, planStack } from './plan.js';

const empty: ClusterState = { services: [], tasks: [], networks: [], payloads: [] };

function imagesOf({ services }: Stack, digests: Record<string, string> = {}, sources = 'a'): Images {
  return {
    resolved: new Map(
      Object.entries(digests).map(([name, digest]) => [name, { digest, platforms: [{ OS: 'linux' }] }]),
    ),
    fingerprints: new Map(services.flatMap(({ build }) => (build ? [[build, sources] as const] : []))),
    rebuilds: false,
  };
}

/** The cluster after a deployment of the stack. */
function deployed(stack: Stack, digests?: Record<string, string>): ClusterState {
  const Version = { Index: 1 };
  const flags = {
    Internal: false,
    Attachable: false,
    EnableIPv6: false,
    Options: {},
    IPAM: { Config: null },
  };
  const prepared: ClusterState = {
    ...empty,
    networks: stack.networks.map(({ spec }) => ({
      Id: `id-${spec.Name}`,
      Name: spec.Name,
      Driver: 'overlay',
      Labels: spec.Labels ?? {},
      ...flags,
    })),
    payloads: stack.payloads.map(({ kind, spec }) => ({
      kind,
      ID: `id-${spec.Name}`,
      Version,
      Spec: spec,
      isOutdated: false,
    })),
  };
  const services = planStack(stack, prepared, imagesOf(stack, digests)).services.map(
    ({ spec }): LiveService => {
      const Spec = structuredClone(shownServiceSpec(spec));
      for (const network of Spec.TaskTemplate.Networks ?? []) network.Target = `id-${network.Target}`;
      return { ID: `id-${spec.Name}`, Version, Spec };
    },
  );
  return { ...prepared, services };
}

function summary(stack: Stack, cluster: ClusterState, images = imagesOf(stack)): string[] {
  return planStack(stack, cluster, images).services.map(({ action, needsBuild, differences }) =>
    [needsBuild && 'build', action, ...differences.map(({ field }) => field)].filter(Boolean).join(', '),
  );
}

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
      'ports: [81:5432]',
      'user: b\nports: [81:5432]',
      [`${only}. To avoid that, set update_config.order: start-first`],
    ],
    ['ports: [8080:80]', hostPort, [only, 'publishes 8080/tcp only on the nodes that run its tasks']],
    [`user: a\n${hostPort}`, `user: b\n${hostPort}`, [only, moves]],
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
      ['is down while its only task is replaced, unless another node has its host port free'],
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

  it('include a caller that looks for its back end on another port', () => {
    const [old, moved, respelled] = ['api:8000', 'api:9000', 'api:8000/v2'].map(
      (url) => stackOf(withWeb(`environment: {UP: 'http://${url}'}`, '  api: {image: a}')).services,
    );
    const linesOf = (next: typeof old): string[] => {
      const all = old!.map(({ spec }, index) => ({ before: spec, after: next![index]!.spec }));
      return all.flatMap((each) => cutOffLines(each, all));
    };
    expect(linesOf(moved).join()).to.match(/^may not reach \w+_api until both have changed$/);
    expect(linesOf(respelled)).to.deep.equal([]);

    const afterRename = (next: typeof old): string[] => {
      const [before, after] = [old, next].map((services) => services!.map(({ spec }) => spec));
      const created = { after: { ...after![0]!, Name: 'site' } };
      return cutOffLines(created, [
        created,
        { before: before![0] },
        { before: before![1], after: after![1] },
      ]);
    };
    expect(afterRename(moved).join()).to.match(/^its predecessor \w+_web may not reach \w+_api until/);
    expect(afterRename(respelled)).to.deep.equal([]);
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
    ).to.deep.equal(['no longer publishes 80/tcp']);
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

describe('planning a stack', () => {
  const rest = 'volumes: {data: }\nconfigs: {settings: {content: a}}';
  const keys =
    'environment: [A=1]\nvolumes: [data:/data]\nconfigs: [settings]\nports: [80:80]\nmem_limit: 64m';
  const stack = stackOf(withWeb(keys, rest));

  it("keeps an undo's digest only while the tag means it and nothing else replaces the tasks", () => {
    const before = stackOf(withWeb('user: a'));
    const cluster = deployed(before, { 'app:latest': 'sha256:1' });
    const { Spec } = cluster.services[0]!;
    const pinned = Spec.TaskTemplate.ContainerSpec!.Image!;
    Spec.Labels![imageLabel] = pinned;
    delete Spec.TaskTemplate.Placement?.Platforms;
    const planOf = (keys: string, unmoved: string[]) => {
      const next = stackOf(withWeb(keys));
      return summary(next, cluster, { ...imagesOf(next), unmoved: new Set(unmoved) });
    };
    expect(planOf('user: a', [pinned])).to.deep.equal(['unchanged']);
    expect(planOf('user: a\ndeploy: {replicas: 2}', [pinned])).to.deep.equal(['update, replicas']);
    expect(planOf('user: b', [pinned])).to.deep.equal(['update, image, user']);
    expect(planOf('user: a', [])).to.deep.equal(['update, image']);
    const keepsImage = (unmoved: string[]) =>
      planStack(before, cluster, { ...imagesOf(before), unmoved: new Set(unmoved) }).services[0]?.keepsImage;
    expect([keepsImage([pinned]), keepsImage([])]).to.deep.equal([true, false]);
    const [looked] = planStack(before, cluster, imagesOf(before, { 'app:latest': 'sha256:1' })).services;
    expect(looked?.spec.TaskTemplate.ContainerSpec?.Image).to.equal(pinned);
    expect(looked?.spec.TaskTemplate.Placement?.Platforms).to.equal(undefined);
  });

  it('creates everything at first, and then finds nothing to do', () => {
    const first = planStack(stack, empty, imagesOf(stack));
    expect([first.services[0]?.action, first.networks.length, first.payloads.length]).to.deep.equal([
      'create',
      1,
      1,
    ]);
    const {
      services,
      data: _data,
      networkNames: _names,
      ...others
    } = planStack(stack, deployed(stack), imagesOf(stack));
    expect([services[0]?.action, others]).to.deep.equal([
      'unchanged',
      { networks: [], payloads: [], leftovers: [], departed: [], warnings: [] },
    ]);
  });

  it('lists differences by field, without the values of variables and configs', () => {
    const cluster = deployed(stack);
    cluster.payloads[0]!.isOutdated = true;
    const next = stackOf(
      withWeb(
        `${keys.replace('A=1', 'A=hunter2').replace('64m', '1g').replace('80:', '81:')}\nscale: 1\ncommand: a`,
        rest,
      ),
    );
    expect(planStack(next, cluster, imagesOf(next)).services[0]?.differences).to.deep.equal([
      { field: 'command', change: 'added', before: undefined, after: '["a"]' },
      { field: 'config settings', change: 'changed' },
      { field: 'env A', change: 'changed' },
      { field: 'port 80:80/tcp', change: 'removed', before: 'ingress', after: undefined },
      { field: 'port 81:80/tcp', change: 'added', before: undefined, after: 'ingress' },
      { field: 'resources.limits.memory', change: 'changed', before: '64M', after: '1024M' },
    ]);
  });

  it("keeps the cluster's restart counter, the volume label added for a token, and an autoscaled count", () => {
    const scaled = stackOf(withWeb(`${keys}\ndeploy: {labels: [enxame.scale=1..9]}`, rest));
    for (const [each, expected] of [
      [scaled, 'unchanged'],
      [stack, 'update, replicas'],
    ] as const) {
      const cluster = deployed(each);
      const { Spec } = cluster.services[0]!;
      Spec.Mode = { Replicated: { Replicas: 7 } };
      Spec.TaskTemplate.ForceUpdate = 3;
      Spec.TaskTemplate.ContainerSpec!.DNSConfig = {};
      Spec.TaskTemplate.ContainerSpec!.Mounts![0]!.VolumeOptions!.Labels![plainVolumeLabel] = 'true';
      expect(summary(each, cluster)).to.deep.equal([expected]);
      expect(planStack(each, cluster, imagesOf(each)).services[0]?.spec.TaskTemplate).to.deep.equal(
        Spec.TaskTemplate,
      );
    }
  });

  it('starts a service again that a failed deployment has stopped', () => {
    const cluster = deployed(stack);
    cluster.services[0]!.isStopped = true;
    expect(summary(stack, cluster)).to.deep.equal(['retry']);
  });

  it('follows a tag that has moved, and keeps the digest when the lookup fails', () => {
    const cluster = deployed(stack, { 'app:latest': 'sha256:1' });
    expect(summary(stack, cluster, imagesOf(stack, { 'app:latest': 'sha256:2' }))).to.deep.equal([
      'update, image',
    ]);
    expect(summary(stack, cluster)).to.deep.equal(['unchanged']);
  });

  it('builds only when the sources change, also for a service that shares the image', () => {
    const built = stackOf(withWeb('build: .', '  worker: {image: app}'));
    const cluster = deployed(built, { 'app:latest': 'sha256:1' });
    expect(summary(built, cluster)).to.deep.equal(['unchanged', 'unchanged']);
    expect(summary(built, cluster, imagesOf(built, {}, 'b'))).to.deep.equal([
      'build, update, image',
      'build, update, image',
    ]);
    const lost = new Set(['app:latest@sha256:1']);
    expect(summary(built, cluster, { ...imagesOf(built), lost })[0]).to.equal('build, update, image');
    const interrupted = { ...cluster, services: cluster.services.slice(0, 1) };
    expect(summary(built, interrupted)).to.deep.equal(['unchanged', 'create']);
  });

  it('runs a job again only if its last run failed, and recreates a service that becomes one', () => {
    const job = stackOf(withWeb('deploy: {mode: replicated-job}'));
    const after = (State: LiveTask['Status']['State']): ClusterState => ({
      ...deployed(job),
      tasks: [{ ID: 't', ServiceID: 'id-shop_web', Spec: {}, DesiredState: 'complete', Status: { State } }],
    });
    expect(
      (['complete', 'running', 'failed'] as const).flatMap((state) => summary(job, after(state))),
    ).to.deep.equal(['unchanged', 'unchanged', 'retry']);
    const [cutShort, completed] = [after('shutdown'), after('complete')];
    for (const { services } of [cutShort, completed]) services[0]!.isStopped = true;
    expect([cutShort, completed].flatMap((each) => summary(job, each))).to.deep.equal(['retry', 'unchanged']);
    expect(summary(job, deployed(stackOf(withWeb(''))))[0]).to.match(/^recreate/);
  });

  it('finds resources that were removed from the project, except those of an inactive profile', () => {
    const file = withWeb(
      'ports: [80:80]',
      '  debug: {image: a, profiles: [a], networks: [n]}\nnetworks: {n: }',
    );
    const before = stackOf(
      `${file.replace('web:', 'old:')}\nconfigs: {c: {content: a}}`.replace(
        'ports:',
        'configs: [c]\n    ports:',
      ),
      { profiles: ['a'] },
    );
    const next = stackOf(file);
    expect(planStack(next, deployed(before), imagesOf(next)).leftovers).to.deep.equal([
      { kind: 'service', name: 'shop_old', id: 'id-shop_old', isInTheWay: true },
      { kind: 'config', name: 'shop_c', id: 'id-shop_c' },
    ]);
  });

  it('removes a departed service first if another one starts writing its data', () => {
    const project = (...services: string[]): Stack => stackOf(`services: {${services}}\nvolumes: {data: }`);
    const service = (name: string, mount = 'data:/a', more = ''): string =>
      `${name}: {image: a, volumes: ["${mount}"], ${more}}`;
    const takeovers = (before: Stack, after: Stack): unknown[] =>
      planStack(after, deployed(before), imagesOf(after)).leftovers.map(
        ({ isInTheWay, takeover }) => isInTheWay && `${takeover?.by.key} ${takeover?.data}`,
      );
    expect(
      [
        takeovers(project(service('db')), project(service('pg'))),
        takeovers(project(service('db'), service('pg', 'data:/a:ro')), project(service('pg'))),
        takeovers(project(service('db', '/srv/db/:/a')), project(service('pg', '/srv:/a'))),
        takeovers(project(service('db')), project(service('pg', 'data:/a:ro'))),
        takeovers(project(service('web'), service('worker')), project(service('web'))),
        takeovers(
          project(service('seed', 'data:/a', 'deploy: {mode: replicated-job}')),
          project(service('pg')),
        ),
      ].flat(),
    ).to.deep.equal(['pg shop_data', 'pg shop_data', 'pg /srv/db', false, false, false]);
  });

  it('deploys a service that takes over a volume after the one that gives it up', () => {
    const before = stackOf('services: {db: {image: a, volumes: [data:/a]}}\nvolumes: {data: }');
    const orderWith = (keys: string): unknown => {
      const next = stackOf(withWeb('volumes: [data:/a]', `  db: {image: a, ${keys}}\nvolumes: {data: }`));
      return planStack(next, deployed(before), imagesOf(next)).services[0]?.service.after.map(
        ({ key }) => key,
      );
    };
    expect(
      ['', 'volumes: [data:/a], scale: 0', 'volumes: [data:/a]', 'depends_on: [web]'].map(orderWith),
    ).to.deep.equal([['db'], ['db'], [], []]);
  });

  it('shows a renamed volume as one unmounted volume and one new, empty volume', () => {
    const project = (name: string): Stack =>
      stackOf(withWeb(`volumes: [${name}:/a, same:/b, /c]`, `volumes: {${name}: , same: }`));
    const volumes = ['shop_old', 'shop_same'].map((name) => ({ name, nodes: ['n1'] }));
    const { data } = planStack(project('next'), { ...deployed(project('old')), volumes }, imagesOf(stack));
    expect(data.map(({ name, state, nodes }) => [name, state, ...nodes].join(' '))).to.deep.equal([
      'shop_next new',
      'shop_old unmounted n1',
      'shop_same kept n1',
      'shop_web:/c kept',
    ]);
  });

  it('refuses to rename a service whose volume is split', () => {
    const project = (name: string): Stack =>
      stackOf(`services: {${name}: {image: a, volumes: [data:/a]}}\nvolumes: {data: }`);
    const cluster = { ...deployed(project('db')), volumes: [{ name: 'shop_data', nodes: ['n1', 'n2'] }] };
    expect(summary(project('db'), cluster)).to.deep.equal(['unchanged']);
    expect(() => summary(project('pg'), cluster)).to.throw('different files on n1 and n2');
  });

  it("shows that a rename loses an image's volumes, and that a scheduled service keeps no anonymous ones", () => {
    const project = (name: string): Stack =>
      stackOf(withWeb('volumes: [/a]\nlabels: {enxame.cron: "@daily"}', `  ${name}: {image: a}`));
    const cluster = { ...deployed(project('db')), withAnonymousVolumes: ['shop_db'] };
    const dataOf = (next: Stack): string[] =>
      planStack(next, cluster, imagesOf(next)).data.map(({ name, state }) => `${name} ${state}`);
    expect(dataOf(project('db'))).to.deep.equal(['shop_db:VOLUME kept', 'shop_web:/a new']);
    expect(dataOf(project('pg'))).to.contain('shop_db:VOLUME unmounted');
  });

  it('names the line of a missing external network, and of a network that cannot change', () => {
    const external = stackOf(withWeb('networks: [proxy]', 'networks: {proxy: {external: true}}'));
    expect(() => summary(external, empty)).to.throw(
      'compose.yaml:5: the external network proxy does not exist',
    );
    const internal = stackOf(withWeb('', 'networks: {default: {internal: true}}'));
    expect(planStack(internal, deployed(stack), imagesOf(internal)).warnings).to.have.length(1);
  });

  it('notices a change by another user, but not the progress of an update', () => {
    const [before, after] = [deployed(stack), deployed(stack)];
    Object.assign(after.services[0]!, {
      Version: { Index: 2 },
      UpdateStatus: { State: 'completed', Message: '' },
    });
    expect(changeBetween(stack, before, after)).to.equal(undefined);
    after.payloads[0]!.ID = 'new';
    expect(changeBetween(stack, before, after)).to.equal('config shop_settings');
    after.services[0]!.Spec.Labels = {};
    expect(changeBetween(stack, before, after)).to.equal('service shop_web');
  });
});
