import { stackLabel } from '#libs/model';
import { promotions, standbys } from '#libs/orchestrator';
import { expect } from 'chai';
import { whyWorkIsLost } from './lost-work.js';
import { planStandbys } from './plan-standbys.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('a job that depends on a database with a standby', () => {
  let cluster: StandbyWorld;
  const view = () => cluster.world.view;
  const job = () => view().serviceByName('migrate')!;
  const copiedAtMs = () => [...standbys.rows(view()).all()][0]!.copy!.atMs;

  async function failOver(): Promise<void> {
    cluster.kill('n1');
    cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
    await cluster.runFor(10_000);
    expect(cluster.home).to.equal('n2');
  }

  beforeEach(async () => {
    cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy({ 'enxame.standby': '10m' });
    cluster.world.runFor(5_000);
    cluster.commit([]);
    await cluster.runFor(30_000);
    cluster.world.createService({
      Name: 'migrate',
      Labels: { [stackLabel]: 'shop', 'enxame.depends-on': 'db' },
      Mode: { ReplicatedJob: {} },
      TaskTemplate: { ContainerSpec: { Image: 'demo:done' }, RestartPolicy: { Condition: 'none' } },
    });
    cluster.world.runFor(3_000);
  });

  it('is followed by one round, after which a failover keeps its work', async () => {
    const before = copiedAtMs();
    await cluster.runFor(5_000);
    const after = copiedAtMs();
    expect(after).to.be.above(before);
    await cluster.runFor(30_000);
    expect(copiedAtMs()).to.equal(after);
    await failOver();
    expect(whyWorkIsLost(view(), job())).to.equal(undefined);
  });

  it('keeps its work if only a clock that was set back makes the copy look older', async () => {
    await cluster.runFor(5_000);
    const row = [...standbys.rows(view()).all()][0]!;
    cluster.commit([standbys.patch(row, { copy: { ...row.copy!, atMs: copiedAtMs() - 30_000 } })]);
    await failOver();
    expect(whyWorkIsLost(view(), job())).to.equal(undefined);
  });

  it('loses its work in a failover before that round, whose record stays until it has run again', async () => {
    await failOver();
    expect(whyWorkIsLost(view(), job())).to.include('set volume rows back');
    const row = [...promotions.rows(view()).all()][0]!;
    cluster.commit([promotions.patch(row, { diverged: undefined })]);
    const isKeptForADay = (): boolean => {
      const { nowMs, newId } = cluster.world;
      cluster.commit(planStandbys({ view: view(), nowMs: nowMs + 86_400_000, newId }).changes);
      return promotions.rows(view()).size > 0;
    };
    expect(isKeptForADay()).to.equal(true);
    const { id, spec } = job();
    cluster.world.updateService(id, { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } });
    cluster.world.runFor(3_000);
    expect([whyWorkIsLost(view(), job()), isKeptForADay()]).to.deep.equal([undefined, false]);
  });
});
