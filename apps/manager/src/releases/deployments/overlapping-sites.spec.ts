import { expect } from 'chai';
import { routesIn } from '../../traffic/gateway/cluster-routes.js';
import { withoutSites } from '../../traffic/gateway/withheld-routes.js';
import { withheldSitesOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

/** Returns who has answered at shop.example.com since the first line, with the versions that ran. */
function answerers(first: string, ...lines: string[]): string[] {
  const [stage, seen] = [new Stage(), [] as string[]];
  const play = (line: string): void => {
    expect(stage.run(line)).to.not.include('refused');
    stage.run('run 80');
  };
  play(first);
  stage.world.checkers.push((_before, view) => {
    const ownerOf = (site: string) =>
      [...view.services.all()].find((service) =>
        withoutSites(routesIn(view).get(service.id)?.routes ?? [], withheldSitesOf(view, service))
          .flatMap(({ rules }) => rules)
          .some(({ text }) => text === site),
      );
    const owner = ownerOf('shop.example.com') ?? ownerOf('*.example.com');
    const tags = (owner ? view.tasksOfService(owner.id) : [])
      .filter(({ status }) => status.state === 'running')
      .map(
        ({ revisionId }) =>
          view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1],
      );
    const answerer = `${owner?.spec.Name.slice(-1)}:${tags.join('+')}`;
    if (answerer !== seen.at(-1)) seen.push(answerer);
  });
  lines.forEach(play);
  return seen;
}

describe("a site that overlaps another service's route", () => {
  const [wide, failing] = ['deploy p:1,site=*', 'deploy p:1,site=* q:crash,site'];
  const manual = [`${wide} q:1,manual`, `${wide} q:2,manual,site`];
  const table: [what: string, lines: string[], expected: string[]][] = [
    ['goes to a new service once that is up', [wide, 'deploy p:2,site=* q:1,site'], ['p:1', 'q:1']],
    ['goes to the new version only', [`${wide} q:1`, 'deploy p:2,site=* q:2,site'], ['p:1', 'q:2']],
    ['stays if the new service fails', [wide, failing, failing, 'new-leader', 'undo'], ['p:1']],
    ['follows the fix of a failure', [wide, failing, 'deploy p:2,site=* q:2,site'], ['p:1', 'q:2']],
    ['stays if the failed service is changed by hand', [wide, failing, 'scale q 0'], ['p:1']],
    [
      'is not kept from a renamed writer',
      [`${wide} q:1,site,volume`, `${wide} r:1,site,volume prune=service:q:first`],
      ['q:1', 'p:1', 'r:', 'r:1'],
    ],
    ['stays when the failure is long past', [wide, failing, ...Array<string>(11).fill(wide)], ['p:1']],
    ['stays if the failed service is stopped', [wide, failing, `${failing},replicas=0`], ['p:1']],
    ['stays in a later retry', [wide, failing, wide, failing], ['p:1']],
    ['waits for a promotion', [...manual, `${wide} q:3,manual,site`], ['p:1']],
    ['returns in an undo', [`${wide} q:1`, 'deploy p:2,site=* q:2,site', 'undo'], ['p:1', 'q:2', 'p:1']],
    ['stays while its service takes the wider route', [`${wide} q:1,site`, 'deploy p:2 q:1,site=*'], ['q:1']],
    [
      'stays while its service takes a pruned route',
      [`${wide} q:1,site`, 'deploy q:1,site=* prune=service:p'],
      ['q:1'],
    ],
    [
      'returns in an undo that stops its service',
      [wide, `${wide} q:1,site,replicas=0`, `${wide} q:1,site`, 'undo'],
      ['p:1', 'q:1', 'p:1'],
    ],
    [
      'stays in a failed rename under a leader whose clock is behind',
      ['deploy p:1,site', 'new-leader 1 -3600000', 'deploy q:crash,site prune=service:p'],
      ['p:1'],
    ],
    ['goes to a wider route last', ['deploy q:1,site', 'deploy q:2 p:1,site=*'], ['q:1', 'p:1']],
  ];
  it('goes back if the new service crashes late and is stopped', () => {
    const late = 'deploy p:1,site=* q:lives8s,site r:2 s:2,after=r t:2,after=s u:2,after=t v:2,after=u';
    const first = late.replace(' q:lives8s,site', '').replaceAll(':2', ':1');
    expect(answerers(first, late).at(-1)).to.equal('p:1');
    expect(answerers(first, late)).to.include('q:lives8s');
    expect(answerers(first, late, late.replace('lives8s', '2')).at(-1)).to.equal('q:2');
  });

  for (const [what, [first, ...lines], expected] of table)
    it(what, () => expect(answerers(first!, ...lines)).to.deep.equal(expected));
});
