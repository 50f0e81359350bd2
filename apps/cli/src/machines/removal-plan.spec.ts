import type { Standby, VolumeHome } from '#libs/api-client';
import { expect } from 'chai';
import { factsIn, type ClusterNode } from './machine-facts.js';
import {
  dataLeftOn,
  leftToUser,
  planRemoval,
  servicesLeftBy,
  standingsOf,
  volumesLostBy,
  type Standing,
} from './removal-plan.js';
import { nodesOf } from './testing/nodes-of.js';

describe('the data that a removed machine would take away', () => {
  const pinned: VolumeHome = {
    volume: 'data',
    node: 'm2',
    isPinned: true,
    hasData: true,
    services: ['db'],
    copies: [],
  };
  const running: Standing = { name: 'm2', state: 'running' };
  const ready: Standby = { volumes: ['data'], condition: 'ready' };

  it('stops the removal if no drain can hand the volume to its standby', () => {
    const home = { ...pinned, standby: { node: 'm3', at: 'noon', command: 'promote it' } };
    const problemOf = (state: Standing['state'], standby: Standby): string =>
      dataLeftOn({ name: 'm2', state }, [home], [standby]).problems.join();
    expect(problemOf('running', { ...ready, condition: 'no-node', reason: 'none fits' })).to.contain(
      '(none fits)',
    );
    expect(problemOf('silent', ready)).to.contain('the writes since noon: promote it');
    expect(problemOf('removed', ready)).to.contain('--purge would delete it');
  });

  it('is named when a rebuilt machine joins without it', () => {
    expect(volumesLostBy({ name: 'm2' }, [pinned]).join()).to.match(/^m2 no longer has volume data of db/);
    expect(volumesLostBy({ name: 'm2', volumes: ['data'] }, [pinned])).to.deep.equal([]);
    expect(volumesLostBy({ name: 'm3' }, [pinned])).to.deep.equal([]);
  });

  it('only warns if the machine is unreachable', () => {
    const { problems, warnings } = dataLeftOn({ name: 'm2', state: 'unreachable' }, [pinned], []);
    expect(problems).to.deep.equal([]);
    expect(warnings.join()).to.match(/^volume data of db is on m2, and its services stay down without it/);
  });

  it('is checked on a machine that has left, also under a new name, unless that node runs', () => {
    const namesOf = (answer: string, isUp: boolean): string => {
      const machine = factsIn('host', `${answer}\nversion=0.8.0\ndpkg=installed`);
      const cluster = { nodes: nodesOf(1, 2).map((node) => ({ ...node, isUp })), homes: [pinned] };
      return standingsOf(machine, planRemoval({ machine, withState: true }), cluster)
        .map(({ name }) => name)
        .join();
    };
    expect([namesOf('name=m2', false), namesOf('name=m2', true)]).to.deep.equal(['m2', '']);
    const renamed = 'name=old\nvolumes=cache data ';
    expect([namesOf(renamed, false), namesOf(renamed, true)]).to.deep.equal(['old,m2', 'old']);
  });

  it("is checked under the cluster's name for a member that has been renamed", () => {
    const Swarm = { LocalNodeState: 'active', NodeID: 'n2' };
    const machine = factsIn('host', `name=old\nversion=0.8.0\ninfo=${JSON.stringify({ Swarm })}`);
    const nodes = nodesOf(1, 2);
    const plan = planRemoval({ machine, nodes, withState: true });
    expect(standingsOf(machine, plan, { nodes, homes: [] })).to.deep.equal([running]);
    expect(plan.steps[0]).to.deep.equal({ do: 'drain', nodeId: 'n2', name: 'm2' });
  });

  it('stops the removal if a service would wait for it', () => {
    expect(dataLeftOn(running, [pinned], [])).to.deep.equal({
      problems: [
        'volume data of db is on m2, and no other node has its data. Move it first: enxame volume move data --to NODE',
      ],
      warnings: [],
    });
  });

  const cases: [what: string, fields: Partial<VolumeHome>, warnings: number][] = [
    ['is not pinned', { isPinned: false }, 1],
    ['is split over two nodes', { node: 'm1', copies: [{ node: 'm1' }, { node: 'm2' }] }, 1],
    ['is on another node', { node: 'm1' }, 0],
    ['has its standby there', { node: 'm1', standby: { node: 'm2', at: '', command: '' } }, 1],
    ['has no data yet', { hasData: false }, 0],
    ['belongs to no service', { services: [] }, 0],
    ['has a standby that takes over', { standby: { node: 'm3' } as NonNullable<VolumeHome['standby']> }, 0],
  ];
  for (const [what, fields, count] of cases) {
    it(`allows the removal ${count > 0 ? 'with' : 'without'} a warning if the volume ${what}`, () => {
      const { problems, warnings } = dataLeftOn(running, [{ ...pinned, ...fields }], [ready]);
      expect(problems).to.deep.equal([]);
      expect(warnings).to.have.lengthOf(count);
    });
  }
});

describe('the services that a removal leaves behind', () => {
  const idle = 'service report can no longer start: no other active node meets its constraints';
  const brief = 'service db is down while it moves, because it stops before it starts again';
  const names = (lines: string[]): string[] =>
    lines.flatMap((line) => /^service (\w+)/.exec(line)?.[1] ?? []);

  it('stop it if they start by themselves and would lack a node or their image', () => {
    const { problems, warnings } = servicesLeftBy(
      { name: 'm2', isDrained: true },
      { warnings: [idle, brief], outages: [idle] },
      [
        { service: 'nightly', image: 'app:1', startsItself: true },
        { service: 'migration', image: 'app:1', startsItself: false },
      ],
    );
    expect([problems, warnings].map(names)).to.deep.equal([
      ['report', 'nightly'],
      ['db', 'migration'],
    ]);
  });

  it('are only named if the node does not run', () => {
    expect(
      servicesLeftBy({ name: 'm2', isDrained: false }, { warnings: [idle, brief], outages: [idle] }, []),
    ).to.deep.equal({
      problems: [],
      warnings: [idle],
    });
  });
});

describe('the removal of a member whose node does not respond', () => {
  const answer = 'name=m2\nadvertised=10.0.1.12\nmanagers=10.0.1.11:2377 \n';
  const up = nodesOf(1, 2);
  const down = up.map((node) => ({ ...node, isUp: node.isManager }));
  const cases: [what: string, dpkg: string, nodes: ClusterNode[] | undefined, outcome: RegExp][] = [
    ['is down', 'installed', down, /^silent forget,close-ports,uninstall$/],
    ['has been uninstalled by hand', 'config-files', down, /^silent forget,uninstall$/],
    ['has been removed', 'installed', up.slice(0, 1), /^removed close-ports,uninstall$/],
    ['still counts as running', 'installed', up, /Try again in a minute$/],
    ['has no manager to ask', 'installed', undefined, /no other manager can say/],
  ];
  for (const [what, dpkg, nodes, outcome] of cases) {
    it(`is planned if it ${what}`, () => {
      const machine = factsIn('m2', `${answer}dpkg=${dpkg}\nversion=${dpkg === 'installed' ? '0.8.0' : ''}`);
      const plan = planRemoval({ machine, withState: true, ...(nodes && { nodes }) });
      const steps = plan.steps.map((step) => step.do).join();
      expect(
        plan.problem ?? `${standingsOf(machine, plan, { nodes: nodes ?? [], homes: [] })[0]?.state} ${steps}`,
      ).to.match(outcome);
    });
  }
});

describe('the removal of what apt has not installed, or has already removed', () => {
  const cases: [answer: string, withState: boolean, steps: string, byHand?: RegExp][] = [
    ['version=0.8.0\ndpkg=installed\ndata=yes', true, 'close-ports,uninstall'],
    ['version=0.8.0\ndpkg=half-configured', false, 'close-ports,uninstall'],
    ['version=0.8.0\ndpkg=', false, 'close-ports', /install\.sh --remove$/],
    ['version=0.8.0\ndpkg=not-installed', true, 'close-ports', /install\.sh --purge$/],
    ['version=0.8.0\ndpkg=config-files', true, 'close-ports', /install\.sh --purge$/],
    ['dpkg=config-files\ndata=yes', true, 'uninstall'],
    ['dpkg=config-files\ndata=yes', false, ''],
    ['dpkg=\ndata=yes', true, '', /still in \/var\/lib\/enxame/],
    ['dpkg=', true, ''],
  ];
  for (const [answer, withState, steps, byHand = /^$/] of cases) {
    it(`plans "${steps}" for ${answer.replaceAll('\n', ' ')}${withState ? ' with --purge' : ''}`, () => {
      const machine = factsIn('m1', answer);
      expect(
        planRemoval({ machine, withState })
          .steps.map((step) => step.do)
          .join(),
      ).to.equal(steps);
      expect(leftToUser(machine, withState) ?? '').to.match(byHand);
    });
  }
});
