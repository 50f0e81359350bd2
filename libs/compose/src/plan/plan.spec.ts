import { imageLabel, parkedLabel, plainVolumeLabel } from '#libs/model';
import { expect } from 'chai';
import type { Stack } from '../convert/stack.js';
import { stackOf, withWeb } from '../testing/example-project.js';
import type { ClusterState, LiveTask } from './cluster.js';
import { changeBetween, planStack } from './plan.js';
import { deployed, empty, imagesOf } from '../testing/example-cluster.js';

function summary(stack: Stack, cluster: ClusterState, images = imagesOf(stack)): string[] {
  return planStack(stack, cluster, images).services.map(({ action, needsBuild, differences }) =>
    [needsBuild && 'build', action, ...differences.map(({ field }) => field)].filter(Boolean).join(', '),
  );
}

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
    expect(planOf('user: a\nscale: 2', [pinned])).to.deep.equal(['update, replicas']);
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
    const { services, data: _data, ...others } = planStack(stack, deployed(stack), imagesOf(stack));
    expect([services[0]?.action, others]).to.deep.equal([
      'unchanged',
      { networks: [], payloads: [], leftovers: [], departed: [], formerModes: [], warnings: [] },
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

  it('says if a scheduled service that has left the project is at work', () => {
    const before = deployed(stackOf(withWeb('', '  bill: {image: a}')));
    const services = before.services.map((each) => ({ ...each, isScheduled: true }));
    const { ID, Spec } = services.find((each) => each.Spec.Name === 'shop_bill')!;
    const next = stackOf(withWeb(''));
    const hasOpenRun = (State: 'running' | 'complete') => {
      const task = {
        ID: 't',
        ServiceID: ID,
        Spec: Spec.TaskTemplate,
        DesiredState: 'complete',
        Status: { State },
      };
      return planStack(next, { ...before, services, tasks: [task] }, imagesOf(next)).leftovers[0]!.hasOpenRun;
    };
    expect([hasOpenRun('running'), hasOpenRun('complete')]).to.deep.equal([true, undefined]);
  });

  it('does not prune the service that keeps the volumes of another mode, but says what becomes of it', () => {
    const [replicated, global] = ['', '\ndeploy: {mode: global}'].map((mode) =>
      stackOf(withWeb(`volumes: [/a]${mode}`)),
    );
    const [cluster, [live]] = [deployed(replicated!), deployed(global!).services];
    const Spec = { ...live!.Spec, Name: 'shop_web-was-global', Labels: { [parkedLabel]: 'true' } };
    const services = [...cluster.services, { ...live!, ID: 'former', Spec }];
    const outcomes = [replicated!, global!].map((next) => {
      const { leftovers, formerModes, data } = planStack(next, { ...cluster, services }, imagesOf(next));
      return [leftovers, formerModes, data.map(({ isRevived }) => isRevived)];
    });
    expect(outcomes).to.deep.equal([
      [[], ['shop_web-was-global'], [undefined]],
      [[], [], [true]],
    ]);
  });

  it('does not prune a secret that a route still names', () => {
    const login = 'labels: {enxame.http: a.test, enxame.http.auth: shop_users}';
    const cluster = deployed(
      stackOf(withWeb(login, 'secrets: {users: {environment: USERS}}'), { shell: { USERS: 'a:b' } }),
    );
    const leftoversFor = (next: Stack) =>
      planStack(next, cluster, imagesOf(next)).leftovers.map(({ name }) => name);
    expect([login, ''].map((web) => leftoversFor(stackOf(withWeb(web))))).to.deep.equal([[], ['shop_users']]);
  });

  it('names the line of a missing external network, and of a network that cannot change', () => {
    const external = stackOf(withWeb('networks: [proxy]', 'networks: {proxy: {external: true}}'));
    expect(() => summary(external, empty)).to.throw(
      'compose.yaml:5: the external network proxy does not exist',
    );
    const internal = stackOf(withWeb('', 'networks: {default: {internal: true}}'));
    expect(() => summary(internal, deployed(stack))).to.throw(
      'compose.yaml:5: network shop_default already exists',
    );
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
