import { expect } from 'chai';
import type { ServiceId, ServiceSpec } from '#libs/model';
import { applyRules } from '../../objects/services/admission/admit.js';
import { planCancel } from './promotion-rules.js';
import { standbyFindings } from './standby-findings.js';
import { StandbyWorld } from './testing/standby-world.js';
import { groupsIn } from './volume-groups.js';
describe('the admission of a service beside a standby of rows and uploads on n1', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;
  const auto = { 'enxame.standby': '10s', 'enxame.failover': 'auto' };
  const specOf = (Name: string, sources: string[], Labels = {}): ServiceSpec => {
    const Mounts = sources.map((Source, at) => ({
      Type: Source.startsWith('/') ? ('bind' as const) : ('volume' as const),
      Source,
      Target: `/${at}`,
    }));
    return {
      Name,
      Labels,
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts } },
    };
  };
  const refusals = (spec: ServiceSpec): string =>
    applyRules({ view: view(), spec, before: view().serviceByName(spec.Name) })
      .refusals.map(({ message }) => message)
      .join();

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.setManagers(['n1', 'n2', 'n3']);
    cluster.deploy(auto);
    const far = specOf('other', ['far'], { 'enxame.volumes': 'pinned' });
    cluster.world.createService({
      ...far,
      TaskTemplate: { ...far.TaskTemplate, Placement: { Constraints: ['node.hostname==n3'] } },
    });
    await cluster.runFor(40_000);
  });

  for (const [sources, labels, expected] of [
    [['rows', 'new', '/var/run/docker.sock'], {}, /^$/],
    [['/srv/files'], {}, /^$/],
    [['rows', 'far'], {}, /far is on n3.*enxame volume move far --to n1$/],
    [['rows', '/srv/files'], {}, /writes to the host path .srv.files/],
    [['/var/lib/docker/volumes/uploads/_data/a'], {}, /mounts volume uploads through a host path/],
    [['rows'], { 'enxame.failover': 'manual' }, /db has enxame.failover=auto, but shares a standby with new/],
  ] as const)
    it(`${expected.test('') ? 'accepts' : 'refuses'} ${sources.join(', ')} with the labels ${JSON.stringify(labels)}`, () => {
      expect(refusals(specOf('new', [...sources], labels))).to.match(expected);
    });

  it('accepts an update of a service that has the fault already, and the status names the fix', async () => {
    const spec = specOf('old', ['rows', '/srv/files', '/var/lib/docker/volumes/uploads/_data'], {
      'enxame.failover': 'manual',
    });
    cluster.world.createService(spec);
    await cluster.runFor(20_000);
    spec.TaskTemplate.ContainerSpec!.Image = 'demo:2';
    expect(refusals(structuredClone(spec))).to.equal('');
    expect(JSON.stringify(standbyFindings(view(), cluster.world.nowMs)))
      .to.contain('--label-rm enxame.failover old')
      .and.contain('copy it into a named volume')
      .and.contain('Mount the volume by its name');
  });

  it('lets one label stop a failover for which two services ask', () => {
    cluster.relabel(auto);
    expect(refusals(specOf('db', ['rows'], { ...auto, 'enxame.failover': 'manual' }))).to.equal('');
  });

  it('refuses a new volume, but no removal, while the home is down or a promotion runs', () => {
    const tries = () =>
      [['rows', 'uploads', 'new'], ['rows']].map((sources) => refusals(specOf('web', sources)));
    cluster.promote();
    expect(tries()).to.deep.equal([
      'volume new cannot join the standby of rows, uploads until the promotion has ended',
      '',
    ]);
    cluster.commit(planCancel(view(), 'rows'));
    cluster.kill('n1');
    expect(tries().map((text) => text.includes('while n1 is down'))).to.deep.equal([true, false]);
  });

  it('changes the group only when the home has answered', async () => {
    const groups = () => groupsIn(view()).map(({ volumes }) => volumes.join());
    cluster.deploy({ 'enxame.standby': '10s' });
    cluster.silence('n1');
    cluster.world.removeService('web' as ServiceId);
    await cluster.runFor(20_000);
    expect(groups()).to.deep.equal(['rows,uploads']);
    cluster.revive('n1');
    await cluster.runFor(20_000);
    expect(groups()).to.deep.equal(['rows']);
  });
});
