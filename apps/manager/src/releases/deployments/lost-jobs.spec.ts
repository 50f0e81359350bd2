import type { NodeId } from '#libs/model';
import { promotions } from '#libs/orchestrator';
import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('a failover after the migration of a deployment', () => {
  const deploy = 'deploy migrate:done1,job db:1,volume,after=migrate';
  const node = { id: 'n1' as NodeId, hostname: 'n1' };
  let stage: Stage;

  function failOver(volume: string, ageMs: number): void {
    const { world } = stage;
    const loss = { sinceMs: world.nowMs - ageMs, untilMs: world.nowMs };
    world.commit([
      promotions.put({
        id: 'p',
        volumes: [volume],
        from: node,
        to: node,
        cause: 'failover',
        state: 'done',
        loss,
      }),
    ]);
  }

  beforeEach(() => {
    stage = new Stage();
    stage.run(deploy);
    expect(stage.run('run 7')).to.contain('migrate is done').and.not.contain('succeeded');
  });

  it('fails the deployment if the copy is older than its end, and the next one runs it once more', () => {
    failOver('shop_data', 5_000);
    expect(stage.run('run 20')).to.contain(
      'Deployment 1 of shop failed: migrate: its work may be missing: a failover set volume data back',
    );
    const again = (): string => `${stage.run(deploy)}\n${stage.run('run 30')}`;
    expect(again()).to.contain('migrate is running: updating').and.contain('Deployment 2 of shop succeeded');
    expect(again()).to.contain('Deployment 3 of shop succeeded').and.not.contain('updating');
  });

  for (const [title, volume, ageMs] of [
    ['has all of its work', 'shop_data', 1_000],
    ["is of another stack's volume", 'blog_data', 5_000],
  ] as const)
    it(`changes nothing if the copy ${title}`, () => {
      failOver(volume, ageMs);
      expect(stage.run('run 20')).to.contain('Deployment 1 of shop succeeded');
    });
});

describe('a deployment that keeps a job', () => {
  for (const [change, isNamed] of [
    ['db:1,bind migrate:done1,job,after=db', true],
    ['db:2,volume migrate:done1,job,after=db', false],
    ['db:1,bind migrate:done2,job,after=db', false],
    ['db:1,bind migrate:done1,job', false],
  ] as const)
    it(`${isNamed ? 'says' : 'does not say'} that its work may be missing in ${change}`, () => {
      const stage = new Stage();
      for (const line of ['deploy db:1,volume migrate:done1,job,after=db', 'quietly 30']) stage.run(line);
      const note = 'Job migrate does not run again, although db gets another volume, /srv/uploads';
      expect(stage.run(`deploy ${change}`).includes(note)).to.equal(isNamed);
    });
});
