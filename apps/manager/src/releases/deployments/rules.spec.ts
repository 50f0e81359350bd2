/**
 * Releases, each with the rule of docs/deploy/deploy.md that decides it. A program is described by what the cluster can
 * see of it. `traffic/port-matrix.spec.ts` has those that never listen, or whose new tasks fail their check.
 */
import { isWriter } from '#libs/orchestrator';
import { expect } from 'chai';
import { historyOf, isOpen } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

interface Release {
  rule: number;
  what: string;
  /** Commands before the release, of which the first is a deployment. */
  before: string;
  release: string;
  visitors?: Visitors['answer'];
  /** The images at whose presence the check of `web` fails. */
  breaksCheck?: string;
  /** What runs afterwards. */
  leaves?: string;
  /** The starts of the sentences about unchanged services that are failing. */
  notUp?: string[];
  /** The release is repeated once it has ended. */
  isRetried?: true;
}

const site = 'site,checked,start-first';
const [web1, web2] = [`deploy web:1,${site}`, `deploy web:2,${site}`];
const always = (answer: Answer) => (): Answer => answer;
const fromVersion2 =
  (answer: Answer) =>
  (web: string): Answer =>
    web === '2' ? answer : 'ok';
const every =
  (count: number, answer: Answer) =>
  (_web: string, _api: string, number: number): Answer =>
    number % count === 0 ? answer : 'ok';
const update = (rule: number, what: string, visitors?: Visitors['answer']): Release => ({
  rule,
  what,
  before: web1,
  release: web2,
  ...(visitors && { visitors }),
  leaves: 'web:2',
});

const good: Release[] = [
  { rule: 8, what: 'nothing changes', before: web1, release: web1, leaves: 'web:1' },
  {
    rule: 5,
    what: 'one label changes',
    before: web1,
    release: `${web1},snapshot snapshot=no`,
    visitors: always('ok'),
  },
  update(7, 'an API whose root was always 404', always('not-found')),
  update(4, 'an API drops its welcome page, which no client asks for', always('ok')),
  {
    ...update(9, 'the same with the failure action "continue"', always('ok')),
    release: 'deploy web:2,site,checked,continue',
  },
  update(4, 'the root becomes 401, and nobody visits'),
  update(7, 'the root becomes 403 without a key', fromVersion2('not-found')),
  update(7, 'the root redirects to a login', always('ok')),
  update(6, 'the root redirects to another site, and its visitors leave', fromVersion2('avoided')),
  {
    ...update(5, 'three replicas change one by one', always('ok')),
    before: 'deploy web:1,site,replicas=3,one-by-one',
    release: 'deploy web:2,site,replicas=3,one-by-one',
    leaves: 'web:2 web:2 web:2',
  },
  {
    ...update(7, 'the route moves to a path', always('ok')),
    release: 'deploy web:2,path=/app,checked,start-first',
  },
  {
    ...update(7, 'an allow list turns all visitors away', (web) => (web === '2' ? 'avoided' : 'ok')),
    release: `${web2},private`,
  },
  update(7, 'an endpoint that only a bot calls is retired with 410', fromVersion2('not-found')),
  update(7, 'scanners get 404 beside real visitors', every(2, 'not-found')),
  update(7, 'a bot polls an old bug', always('error')),
  {
    ...update(7, 'a maintenance page is allowed', fromVersion2('error')),
    release: `${web2} allow-errors=yes`,
  },
  {
    ...update(7, 'a maintenance page is allowed to fail its check too', fromVersion2('error')),
    before: `${web1},check`,
    release: `${web2},check allow-errors=yes`,
    breaksCheck: 'web:2',
  },
  update(6, 'requests take longer than the release', (web) => (web === '2' ? 'avoided' : 'ok')),
  update(7, 'a tenth of the clients leave before their answer, as before', every(10, 'abandoned')),
  update(7, 'a tenth of the requests fail, as before', every(10, 'error')),
  update(7, 'a tenth of the requests begin to fail, which is within the margin', (web, _api, number) =>
    web === '2' && number % 10 === 0 ? 'error' : 'ok',
  ),
  update(7, 'long polls always outlast their clients', always('abandoned')),
  {
    ...update(4, 'a private service, whose root has a side effect'),
    before: 'deploy web:1',
    release: 'deploy web:2',
  },
  {
    rule: 7,
    what: 'a check that failed before fails again',
    before: `${web1},check api:1`,
    release: `${web1},check api:2`,
    breaksCheck: 'web:1',
  },
  {
    rule: 2,
    what: 'a new back end',
    before: web1,
    release: `deploy api:1 web:2,${site},after=api`,
    visitors: always('ok'),
  },
  {
    ...update(4, 'a published port refuses unknown host names'),
    before: 'deploy web:1,port=80',
    release: 'deploy web:2,port=80',
  },
  {
    rule: 7,
    what: 'a database restarts, and requests fail in the announced gap',
    before: `deploy api:1,volume web:1,${site},after=api`,
    release: `deploy api:2,volume web:1,${site},after=api`,
    visitors: (_web, api) => (api === '' ? 'error' : 'ok'),
  },
  { rule: 2, what: 'a new worker that listens nowhere', before: web1, release: `${web1} worker:1` },
  {
    rule: 1,
    what: 'a change of mode',
    before: 'deploy web:1',
    release: 'deploy web:2,global',
    leaves: 'web:2',
  },
  {
    rule: 1,
    what: 'two services swap their routes',
    before: 'deploy a:1,site=x b:1,site=y',
    release: 'deploy a:1,site=y b:1,site=x',
  },
  {
    rule: 10,
    what: 'a migration runs between two writers',
    before: 'deploy db:1,volume,exclusive',
    release: 'deploy m:done,job,volume db:2,volume,exclusive,after=m',
    leaves: 'db:2',
  },
  {
    rule: 6,
    what: 'a start takes 90 s',
    before: web1,
    release: `deploy web:starts90s,${site}`,
    visitors: always('ok'),
    leaves: 'web:starts90s',
  },
  {
    rule: 5,
    what: 'a worker exits with code 0 after 3 s',
    before: 'deploy worker:1',
    release: 'deploy worker:done',
  },
  {
    rule: 8,
    what: 'an unchanged worker is down',
    before: `${web1} worker:w; spoil w crash; crash worker`,
    release: `${web2} worker:w on-failure=rollback`,
    notUp: ['worker '],
  },
  {
    rule: 8,
    what: 'two earlier versions have crashed, and the good file is deployed again',
    before: `${web1}; deploy web:flaky,${site}; run 5; deploy web:flaky,${site}`,
    release: web1,
    leaves: 'web:1',
    notUp: [],
  },
  {
    rule: 8,
    what: "an unchanged site's check fails, and nothing changes",
    before: `${web1},check`,
    release: `${web1},check`,
    breaksCheck: 'web:1',
    notUp: ['web fails its check'],
  },
  {
    rule: 8,
    what: 'a back end repairs an unchanged site',
    before: `deploy api:1,volume web:1,${site},after=api`,
    release: `deploy api:2,volume web:1,${site},after=api`,
    visitors: (_web, api) => (api === '2' ? 'ok' : 'error'),
    notUp: [],
  },
  { ...update(6, 'a canary', always('ok')), before: `${web1},canary`, release: `${web2},canary` },
];

const goesBack = (rule: number, what: string, web: string, visitors?: Visitors['answer']): Release => ({
  rule,
  what,
  before: web1,
  release: `deploy web:${web},${site}`,
  ...(visitors && { visitors }),
  leaves: 'web:1',
});

const bad: Release[] = [
  goesBack(5, 'it crashes at once', 'crash'),
  goesBack(5, 'it crashes within the monitor time', 'flaky'),
  goesBack(5, 'a server exits with code 0', 'done'),
  {
    ...goesBack(5, 'it keeps crashing after the monitor time', ''),
    before: 'deploy web:1,site,replicas=4,one-by-one',
    release: 'deploy web:lives6s,site,replicas=4,one-by-one',
    leaves: 'web:1 web:1 web:1 web:1',
  },
  goesBack(5, 'its image does not exist', 'bad'),
  goesBack(6, 'it never becomes ready', 'starts9999s'),
  goesBack(6, 'no node has room for it', '2,huge'),
  goesBack(6, 'no node meets its constraint', '2,on=typo'),
  goesBack(7, 'it answers 500 to every visitor', '2', fromVersion2('error')),
  goesBack(7, 'it answers no visitor', '2', fromVersion2('abandoned')),
  goesBack(7, 'it answers 500 to half of its visitors', '2', (web, _api, number) =>
    web === '2' && number % 4 < 2 ? 'error' : 'ok',
  ),
  goesBack(7, 'a tenth of the requests failed before, and now all do', '2', (web, _api, number) =>
    web === '2' || number % 10 === 0 ? 'error' : 'ok',
  ),
  { ...goesBack(7, 'a canary answers 500', '2,canary', fromVersion2('error')), before: `${web1},canary` },
  {
    rule: 7,
    what: 'a back end breaks an unchanged site',
    before: `deploy api:1 web:1,${site}`,
    release: `deploy api:2 web:1,${site}`,
    visitors: (_web, api) => (api === '2' ? 'error' : 'ok'),
    leaves: 'api:2 web:1',
  },
  {
    rule: 7,
    what: "a back end breaks an unchanged site's check",
    before: `deploy api:1 web:1,${site},check`,
    release: `deploy api:2 web:1,${site},check`,
    breaksCheck: 'api:2',
  },
  {
    rule: 8,
    what: "it is repeated after a back end has broken an unchanged site's check",
    before: `deploy api:1 web:1,${site},check`,
    release: `deploy api:2 web:1,${site},check`,
    breaksCheck: 'api:2',
    isRetried: true,
  },
  {
    rule: 8,
    what: 'it is repeated after a back end has broken an unchanged site',
    before: `deploy api:1 web:1,${site}`,
    release: `deploy api:2 web:1,${site}`,
    visitors: (_web, api) => (api === '2' ? 'error' : 'ok'),
    isRetried: true,
  },
  {
    rule: 7,
    what: "a back end breaks an unchanged site's check soon after an outage",
    before: `deploy api:1 web:1,${site},check`,
    release: `deploy api:2 web:1,${site},check`,
    visitors: always('error'),
    breaksCheck: 'api:2',
  },
  {
    rule: 7,
    what: 'a renamed service answers 500 once it has the route',
    before: `deploy old:1,${site}`,
    release: `deploy web:2,${site} prune=service:old on-failure=rollback`,
    visitors: (web, _api, _number, isRouted) => (web === '2' && isRouted ? 'error' : 'avoided'),
    leaves: 'old:1',
  },
  {
    rule: 9,
    what: 'a back end breaks a check, and the stack is undone',
    before: `deploy api:1 web:1,${site},check`,
    release: `deploy api:2 web:1,${site},check on-failure=rollback`,
    breaksCheck: 'api:2',
    leaves: 'api:1 web:1',
  },
  {
    rule: 2,
    what: 'a migration fails',
    before: web1,
    release: `deploy m:crash,job web:2,${site},after=m`,
    leaves: 'web:1',
  },
  {
    rule: 2,
    what: 'a new dependency keeps crashing',
    before: web1,
    release: `deploy api:crash web:2,${site},after=api`,
    leaves: 'web:1',
  },
  {
    rule: 2,
    what: 'the successor of a pruned service fails',
    before: web1,
    release: `deploy front:crash,${site} prune=service:web`,
    leaves: 'web:1',
  },
  {
    rule: 6,
    what: 'the image of a new service does not exist',
    before: web1,
    release: `${web1} worker:bad`,
    leaves: 'web:1',
  },
  {
    rule: 9,
    what: 'its requests fail, and the failure action keeps it',
    before: web1,
    release: 'deploy web:2,site,continue',
    visitors: fromVersion2('error'),
    leaves: 'web:2',
  },
  {
    rule: 10,
    what: "a database's new image crashes, and may have converted the data",
    before: 'deploy db:1,volume,exclusive',
    release: 'deploy db:flaky,volume,exclusive',
    leaves: 'db:flaky',
  },
  {
    rule: 10,
    what: 'the same, but the user has asked for a rollback',
    before: 'deploy db:1,volume,exclusive',
    release: 'deploy db:flaky,volume,exclusive on-failure=rollback',
    leaves: 'db:1',
  },
];

/** A crash loop causes transactions for ever, and each election starts its minute again. */
const electionsMax = 30;

function play({ before, release, visitors, breaksCheck, isRetried }: Release, hasElections: boolean) {
  const stage = new Stage();
  const wanted = (): string[] =>
    [...stage.world.view.tasks.all()]
      .filter(
        ({ desiredState, status }) =>
          desiredState !== 'shutdown' &&
          desiredState !== 'remove' &&
          status.state !== 'complete' &&
          desiredState !== 'complete',
      )
      .map(({ revisionId }) => stage.world.view.revisions.get(revisionId)!)
      .map(
        ({ serviceName, taskTemplate }) =>
          `${serviceName.slice('shop_'.length)}:${taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1]}`,
      )
      .sort();
  const jobRuns = new Set<string>();
  stage.world.checkers.push((_before, view) => {
    const running = [...view.tasks.all()].filter(({ status }) => status.state === 'running');
    expect(running.filter((task) => isWriter(view, task)).length, 'writers').to.be.below(2);
    for (const { id, serviceId } of running)
      if (view.services.get(serviceId)?.spec.Mode?.ReplicatedJob) jobRuns.add(id);
  });
  const [first, ...others] = before.split('; ');
  for (const line of [first!, 'run 10', ...others]) stage.run(line);
  stage.checks = {
    of: () => ({ passes: !wanted().includes(breaksCheck ?? ''), text: 'GET / got status 500' }),
  };
  if (visitors) stage.visitors = new Visitors(4, visitors);
  stage.run('run 10');
  let elections = 0;
  if (hasElections) stage.afterWrite = () => elections++ < electionsMax && stage.elect(0);
  const history = () => historyOf(stage.world.view, 'shop');
  for (const line of isRetried ? [release, release] : [release]) {
    expect(stage.run(line)).to.not.include('refused');
    for (let rounds = 0; history().some(isOpen); rounds++) {
      expect(rounds, 'the deployment ends').to.be.below(300);
      stage.run('run 5');
    }
    stage.run('run 5');
  }
  expect(jobRuns.size, 'runs of the job').to.be.below(2);
  const { state, reason, notUp = [] } = history().findLast(({ kind }) => kind === 'deploy')!;
  return { state, reason, notUp, leaves: wanted().join(' ') };
}

for (const [kind, releases, expected] of [
  ['good', good, 'succeeded'],
  ['bad', bad, 'failed'],
] as const)
  describe(`a ${kind} release, also with an election after each of its transactions`, () => {
    for (const release of releases)
      it(`has ${expected} by rule ${release.rule} if ${release.what}`, () => {
        for (const hasElections of [false, true]) {
          const { state, reason, notUp, leaves } = play(release, hasElections);
          expect(state, `elections: ${hasElections}, ${reason}`).to.equal(expected);
          expect(leaves, `elections: ${hasElections}`).to.equal(release.leaves ?? leaves);
          if (release.notUp === undefined) continue;
          expect(notUp).to.have.length(release.notUp.length);
          for (const start of release.notUp) expect(notUp.join()).to.include(`Service shop_${start}`);
        }
      });
  });
