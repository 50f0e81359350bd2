import { publishedPortsOf } from '#libs/compose/changes';
import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('a handover whose successor fails', () => {
  const rename = 'q:crash,port=8080 prune=service:p:first';
  const table: [what: string, before: string, after: string, said: string, owner: string][] = [
    ['is undone if it is a rename', 'p:1,port=8080', rename, 'an undo to deployment 1, succeeded', 'p'],
    ['stays after a job', 'p:1,port=8080', `m:done,job ${rename}`, 'p has made way for q', 'q'],
    ['stays beside another change', 'p:1,port=8080 r:1', `r:2 ${rename}`, 'p has made way for q', 'q'],
    [
      'stays if a new image has had the data',
      'p:1,port=8080,volume',
      rename.replace(' ', ',volume '),
      'p has made way for q',
      'q',
    ],
    [
      'returns the port from a new service',
      'p:1,port=8080',
      'p:2 r:2 q:crash,port=8080',
      'p has port 8080 again',
      'p',
    ],
    [
      'returns the port from a service that is rolled back',
      'p:1,port=8080 q:1',
      'p:2 r:2 q:crash,port=8080',
      'p has port 8080 again',
      'p',
    ],
    [
      'does not begin if what it needs fails',
      'p:1,port=8080',
      'm:crash,job p:2 q:2,port=8080,after=m',
      'update p is skipped',
      'p',
    ],
    [
      'removes nothing if what it needs fails',
      'p:1,port=8080',
      'm:crash,job q:2,port=8080,after=m prune=service:p:first',
      'remove p is skipped',
      'p',
    ],
    [
      'removes nothing before a promotion that it needs',
      'p:1,port=8080 r:1',
      'r:2,manual q:2,port=8080,after=r prune=service:p:first',
      'waits for promotion',
      'p',
    ],
    [
      'is undone between two services',
      'p:1,port=8080',
      'p:2 q:crash,port=8080',
      'an undo to deployment 1, succeeded',
      'p',
    ],
    [
      'removes nothing if one of two successors cannot start',
      'p:1,port=8080,port=8081',
      'm:crash,job q:2,port=8080,after=m r:2,port=8081 prune=service:p:first',
      'remove p is skipped',
      'p',
    ],
    [
      'removes nothing if a new dependency crashes',
      'p:1,port=8080',
      'r:lives4s q:2,port=8080,after=r prune=service:p:first',
      'remove p is skipped',
      'p',
    ],
    [
      "removes nothing if its route's successor cannot start",
      'p:1,port=8080,site',
      'm:crash,job q:2,port=8080 r:2,site,after=m prune=service:p:first',
      'remove p is skipped',
      'p',
    ],
    [
      'does not begin if a new dependency crashes',
      'p:1,port=8080',
      'r:lives4s p:2 q:2,port=8080,after=r',
      'update p is skipped',
      'p',
    ],
  ];
  for (const [what, before, after, said, owner] of table)
    it(what, () => {
      const stage = new Stage();
      const output = [`deploy ${before}`, 'run 10', `deploy ${after}`, 'run 40'].map((line) =>
        stage.run(line),
      );
      expect(output.join()).to.include(said);
      const owners = [...stage.world.view.services.all()].filter(
        ({ spec }) => publishedPortsOf(spec).length > 0,
      );
      expect(owners.map(({ spec }) => spec.Name)).to.deep.equal([`shop_${owner}`]);
    });

  const play = (...lines: string[]): string => {
    const stage = new Stage();
    return lines.map((line) => stage.run(line)).join();
  };

  it('is undone after an earlier failure that left nothing behind', () => {
    expect(
      play(
        'deploy p:1,port=8080',
        'run 10',
        'deploy p:crash,port=8080',
        'run 20',
        `deploy ${rename}`,
        'run 40',
      ),
    ).to.include('an undo to deployment 1, succeeded');
  });

  for (const [image, isUndone] of [
    ['1', true],
    ['2', false],
  ] as const)
    it(`is ${isUndone ? 'undone if the tag has not' : 'not undone if the tag has'} moved`, () => {
      const output = play(
        'tag 1',
        'deploy p:a,unpinned,volume',
        'run 10',
        `tag ${image}`,
        'spoil a crash',
        'deploy q:a,unpinned,volume prune=service:p:first',
        'run 40',
      );
      expect(output).to.include('Deployment 2 of shop failed');
      expect(output.includes('It is being undone')).to.equal(isUndone);
    });

  it('is undone if it is cancelled', () => {
    expect(
      play(
        'deploy p:1,port=8080 q:1',
        'run 10',
        'deploy q:2,port=8080 prune=service:p:first',
        'run 2',
        'cancel',
        'run 30',
      ),
    ).to.include('an undo to deployment 1, succeeded');
  });

  it('is one whose successor does not listen where its predecessor did', () => {
    const stage = new Stage();
    for (const line of ['deploy p:1,port=8080', 'run 10']) stage.run(line);
    const { id, rollouts } = stage.world.view.serviceByName('shop_p')!;
    const fields = { rollouts: [{ ...rollouts![0]!, servedPorts: { 80: 'one' as const } }] };
    stage.world.commit([{ op: 'patch', table: 'services', id, fields }]);
    stage.run('deploy q:2,port=8080 prune=service:p:first');
    expect(stage.world.view.serviceByName('shop_q')!.rollouts![0]!.servedPorts).to.deep.equal({ 80: 'one' });
  });

  it('removes nothing if the successor has lost another port meanwhile', () => {
    const release = 'deploy m:done,job q:2,port=8080,port=8081,after=m prune=service:p:first';
    expect(play('deploy p:1,port=8080', 'run 10', release, 'outsider 1,port=8081', 'run 20', 'show'))
      .to.include('remove p is refused')
      .and.include('p: demo:1 running');
  });

  for (const order of ['', ',after=q'])
    it(`is not one whose port and route go to two services${order}`, () => {
      const release = `deploy q:2,port=8080 r:2,site${order} prune=service:p:first`;
      expect(play('deploy p:1,port=8080,site', 'run 10', release, 'run 40')).to.include(
        'Deployment 2 of shop succeeded',
      );
    });

  const lingering = (label = '') => [`deploy p:1,volume${label}`, 'run 10', 'deploy p:2,manual', 'run 10'];

  it('keeps a writer that awaits its promotion if the migration fails', () => {
    expect(
      play(...lingering(), 'deploy m:crash,job q:2,volume,after=m prune=service:p', 'run 30'),
    ).to.include('remove p is skipped');
  });

  it('is refused if such a writer is exclusive, and waits for its successor', () => {
    expect(play(...lingering(',exclusive'), 'deploy q:2,volume p:2,manual,after=q')).to.match(
      /refused: service q: an old task of service p .* the volume is exclusive/,
    );
  });

  it('can be undone after a job has become a service', () => {
    const first = 'deploy m:done,job p:1,needs=m:completed,after=m';
    expect(play(first, 'run 20', 'deploy m:2 q:2 prune=service:p', 'run 30', 'undo', 'run 40'))
      .to.include('an undo to deployment 1, succeeded')
      .and.include('remove m is done');
  });

  it('leaves a route with its owner until the successor is promoted', () => {
    const release = ['deploy p:1,site q:1', 'run 10', 'deploy p:2,manual q:2,manual,site', 'run 30'];
    expect(play(...release, 'routes')).to.match(/-> p$/);
    expect(play(...release, 'promote q', 'promote p', 'run 40', 'routes')).to.match(/-> q$/);
  });

  it('returns a route at once to an owner that was rolled back', () => {
    const stage = new Stage();
    for (const line of ['deploy p:1,site,start-first q:1', 'run 10', 'deploy p:crash,start-first q:2,site'])
      stage.run(line);
    while (historyOf(stage.world.view, 'shop').at(-1)!.state === 'running') stage.run('run 1');
    for (const line of ['undo', 'run 1']) stage.run(line);
    expect(stage.run('routes')).to.match(/-> p$/);
  });

  it('is named if the successor is scaled to 0', () => {
    const release = 'deploy q:2,port=8080 prune=service:p:first';
    expect(play('deploy p:1,port=8080', 'run 10', release, 'run 3', 'scale q 0', 'run 20')).to.include(
      'p has made way for q',
    );
  });

  it('prunes nothing if the successor is scaled to 0 before its proof', () => {
    expect(
      play(
        'deploy p:1,site',
        'run 10',
        'deploy q:lives4s,site prune=service:p',
        'run 7',
        'scale q 0',
        'run 20',
      ),
    )
      .to.include('scaled to 0 before it was proven')
      .and.include('remove p is skipped');
  });

  it('waits for its first requests if only the pruning is repeated', () => {
    expect(
      play(
        'deploy p:1,site',
        'run 10',
        'requests 2 none',
        'deploy q:2,site',
        'run 30',
        'deploy q:2,site prune=service:p',
        'run 7',
        'requests 2 fail',
        'run 60',
      ),
    ).to.include('Deployment 3 of shop failed');
  });
});
