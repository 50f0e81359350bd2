import type { TrafficEncryption } from '#libs/model';
import { expect } from 'chai';
import { planGrowth, managersWanted, type GrowthRequest } from './growth-plan.js';
import { factsIn, type ClusterNode, type MachineFacts } from './machine-facts.js';
import { managerCountWarning, planDeadRemoval, planRemoval } from './removal-plan.js';
import { planLines, type Step } from './step.js';
import { nodesOf } from './testing/nodes-of.js';
import { autolockWarnings, planUpgrade } from './upgrade-plan.js';

const fresh = (number: number, fields: Partial<MachineFacts> = {}): MachineFacts => ({
  host: `root@10.0.1.${10 + number}`,
  name: `m${number}`,
  system: 'Debian GNU/Linux 12 (bookworm)',
  architecture: 'amd64',
  kernel: '6.1.0-18-amd64',
  cgroups: 'v2',
  libc: '2.36',
  hasSystemd: true,
  hasApt: true,
  hasWireGuard: true,
  address: `10.0.1.${10 + number}`,
  networks: ['192.168.7.0/24'],
  takenPorts: [],
  ...fields,
});

/**
 * Returns the nodes of a cluster in which nodes 1 to `managers` are managers, and the rest up to `count` are workers.
 */
function member(number: number, nodes: ClusterNode[], fields: Partial<MachineFacts> = {}): MachineFacts {
  const { id, isManager, address } = nodes[number - 1]!;
  const managers = nodes.filter((node) => node.isManager).map((node) => `${node.address}:2377`);
  const node = { state: 'active', id, isManager, address, managers, containers: 2 };
  return fresh(number, { version: '0.2.0', node, ...(isManager ? { nodes } : {}), ...fields });
}

const installed = {
  version: '0.2.0',
  node: { ...member(1, nodesOf(1, 1)).node!, id: '', state: 'inactive', isManager: false },
};

function grow(
  machines: MachineFacts[],
  known?: MachineFacts,
  encryption?: TrafficEncryption,
): { problems: string[]; lines: string[] } {
  const request: GrowthRequest = {
    machines,
    version: '0.2.0',
    packageFor: (architecture) => (architecture === 'amd64' ? '/tmp/enxame.deb' : undefined),
    ...(known === undefined ? {} : { known }),
    ...(encryption === undefined ? {} : { encryption }),
  };
  const { problems, steps } = planGrowth(request);
  return { problems, lines: linesOf(steps) };
}

const linesOf = (steps: Step[]): string[] => planLines(steps).map((line) => line.trimEnd());

describe('plans for machines', () => {
  it('turns fresh machines into a cluster', () => {
    const firewall = { kind: 'ufw' as const, closedPorts: ['2377/tcp', '4789/udp'] };
    const { problems, lines } = grow([fresh(1), fresh(2, { firewall }), fresh(3)]);
    expect(problems).to.deep.equal([]);
    expect(lines).to.deep.equal([
      '  m1   install Enxame 0.2.0',
      '  m2   open 2377/tcp, 4789/udp in ufw',
      '       install Enxame 0.2.0',
      '  m3   install Enxame 0.2.0',
      '  m1   create the cluster',
      '  m2   join the cluster as a manager',
      '  m3   join the cluster as a manager',
    ]);
  });

  it('opens the port for API tokens on every machine, or only on managers if all traffic is encrypted', () => {
    const firewall = { kind: 'ufw' as const, closedPorts: ['7443/tcp'] };
    const machines = [1, 2].map((number) => fresh(number, { ...installed, firewall }));
    const opened = (encryption: TrafficEncryption): string[] =>
      grow(machines, undefined, encryption).lines.filter((line) => line.includes('7443'));
    expect(opened('off')).to.deep.equal(['  m1   open 7443/tcp in ufw', '  m2   open 7443/tcp in ufw']);
    expect(opened('on')).to.deep.equal(['  m1   open 7443/tcp in ufw']);
  });

  const three = nodesOf(3, 3);
  const cases: [what: string, machines: MachineFacts[], known: MachineFacts | undefined, lines: string[]][] =
    [
      ['changes nothing when all is there', [1, 2, 3].map((number) => member(number, three)), undefined, []],
      [
        'adds one machine to a cluster that is known',
        [fresh(4)],
        member(1, three),
        ['  m4   install Enxame 0.2.0', '       join the cluster as a worker'],
      ],
      [
        'goes on after a failure between installing and joining',
        [member(1, nodesOf(1, 1)), fresh(2, installed), fresh(3, installed)],
        undefined,
        ['  m2   join the cluster as a manager', '  m3   join the cluster as a manager'],
      ],
      [
        'has one manager for two machines, and makes three of them with the third',
        [fresh(3, installed)],
        member(1, nodesOf(1, 2)),
        ['  m3   join the cluster as a manager', '  m2   promote to manager'],
      ],
      [
        'leaves the addresses that the machines use to them',
        [fresh(1, { ...installed, networks: ['10.0.1.0/24', '172.24.0.0/16'] })],
        undefined,
        ['  m1   create the cluster; use 192.168.128.0/17 for its networks, because 10.0.1.0/24 is in use'],
      ],
    ];
  for (const [what, machines, known, lines] of cases) {
    it(what, () => expect(grow(machines, known)).to.deep.equal({ problems: [], lines }));
  }

  const closedPorts = ['2377/tcp', '2378/tcp', '2378/udp', '4789/udp'];
  const isClosed = { firewall: { kind: 'ufw' as const, closedPorts } };
  const isPublic = { address: '198.51.100.7', ...installed, ...isClosed };
  const encryptions: [
    what: string,
    machines: MachineFacts[],
    encryption: TrafficEncryption | undefined,
    lines: string[],
  ][] = [
    [
      'opens one port where all is encrypted, and another where machines join',
      [fresh(1, { ...installed, ...isClosed }), fresh(2, { ...installed, ...isClosed })],
      'on',
      [
        '  m1   open 2377/tcp, 2378/udp in ufw',
        '  m2   open 2378/udp in ufw',
        '  m1   create the cluster; encrypt all traffic between nodes',
        '  m2   join the cluster as a worker',
      ],
    ],
    [
      'nor at a public address',
      [fresh(1, isPublic), fresh(2, { ...installed, ...isClosed })],
      undefined,
      [
        '  m1   open 2377/tcp, 2378/udp in ufw',
        '  m2   open 2377/tcp, 2378/tcp, 2378/udp, 4789/udp in ufw',
        '  m1   create the cluster',
        '  m2   join the cluster as a worker',
      ],
    ],
    [
      'but where a kernel has no WireGuard',
      [fresh(1, { ...isPublic, hasWireGuard: false })],
      undefined,
      ['  m1   open 2377/tcp, 2378/tcp, 2378/udp, 4789/udp in ufw', '       create the cluster'],
    ],
    [
      'changes a cluster that there is',
      [member(1, nodesOf(1, 1))],
      'auto',
      ['  m1   encrypt traffic to and from public addresses'],
    ],
    ['and leaves it when it is so', [member(1, nodesOf(1, 1))], 'off', []],
  ];
  for (const [what, machines, encryption, lines] of encryptions) {
    it(what, () => expect(grow(machines, undefined, encryption)).to.deep.equal({ problems: [], lines }));
  }

  it('refuses to encrypt all traffic if a kernel lacks WireGuard', () => {
    expect(grow([fresh(1, { hasWireGuard: false })], undefined, 'on').problems).to.deep.equal([
      "root@10.0.1.11: --encryption on needs WireGuard, which is missing from the machine's kernel",
    ]);
  });

  it('plans an odd number of managers, however many machines join', () => {
    expect([1, 2, 3, 4, 6, 7, 50].map(managersWanted)).to.deep.equal([1, 1, 3, 3, 3, 5, 5]);
    for (let managers = 1; managers <= 5; managers += 2) {
      for (let count = managers; count <= 8; count++) {
        for (let joining = 1; joining <= 4; joining++) {
          const machines = Array.from({ length: joining }, (_, place) => fresh(count + place + 1, installed));
          const { steps } = planGrowth({
            machines,
            known: member(1, nodesOf(managers, count)),
            version: '0.2.0',
            packageFor: () => undefined,
          });
          const more = steps.filter(
            (step) => step.do === 'promote' || (step.do === 'join' && step.as === 'manager'),
          );
          expect((managers + more.length) % 2, `${managers} of ${count}, ${joining} join`).to.equal(1);
        }
      }
    }
  });

  const others = { ...member(1, nodesOf(1, 1)).node!, id: 'elsewhere' };
  const refused: [what: string, machines: MachineFacts[], words: string][] = [
    [
      'an old kernel',
      [fresh(1, { kernel: '5.10.0-28-amd64' })],
      'Enxame needs Linux 5.14 or newer, but the machine has 5.10.0-28-amd64',
    ],
    ['musl', [fresh(1, { libc: '' })], 'Enxame needs glibc 2.34 or newer, but the machine has no glibc'],
    ['no package', [fresh(1, { architecture: 'arm64' })], 'cannot find enxame_0.2.0_arm64.deb'],
    ['no apt', [fresh(1, { hasApt: false })], 'apt is not available. Install Enxame from the tarball'],
    [
      'a dockerd in a swarm',
      [fresh(1, { takenPorts: ['2377 dockerd'] })],
      'port 2377 is in use by dockerd. Run "docker swarm leave" on the machine first',
    ],
    ['two of a name', [fresh(1), fresh(2, { name: 'm1' })], 'another machine has the same host name, m1'],
    [
      'a node of another cluster',
      [member(1, three), fresh(4, { version: '0.2.0', node: others })],
      'already belongs to another cluster. Remove the machine with "enxame machine rm root@10.0.1.14"',
    ],
  ];
  for (const [what, machines, words] of refused) {
    it(`refuses ${what}`, () => {
      const { problems, lines } = grow(machines);
      expect(problems).to.have.lengthOf(1);
      expect(problems[0]).to.contain(words);
      expect(lines).to.deep.equal([]);
    });
  }

  const four = nodesOf(3, 4);
  const removals: [what: string, machine: MachineFacts, nodes: ClusterNode[] | undefined, lines: string[]][] =
    [
      [
        'a manager, whom a worker follows',
        member(2, four),
        four,
        [
          '  m4   promote to manager',
          '  m2   move its services to other machines',
          '       demote to worker',
          '       leave the cluster and stop its containers',
          '       remove from the list of nodes',
          '       close the ports that were opened for the cluster',
          '       uninstall Enxame; keep images and volumes in /var/lib/enxame',
        ],
      ],
      [
        'a worker',
        member(4, four),
        four,
        [
          '  m4   move its services to other machines',
          '       leave the cluster and stop its containers',
          '       remove from the list of nodes',
          '       close the ports that were opened for the cluster',
          '       uninstall Enxame; keep images and volumes in /var/lib/enxame',
        ],
      ],
      [
        'the last machine',
        member(1, nodesOf(1, 1)),
        undefined,
        [
          '  m1   erase the cluster with its services, secrets and configs, and stop its containers',
          '       close the ports that were opened for the cluster',
          '       uninstall Enxame; keep images and volumes in /var/lib/enxame',
        ],
      ],
      ['a machine without Enxame', fresh(1), undefined, []],
    ];
  for (const [what, machine, nodes, lines] of removals) {
    it(`removes ${what}`, () => {
      const plan = planRemoval({ machine, withState: false, ...(nodes === undefined ? {} : { nodes }) });
      expect(plan).to.not.have.property('problem');
      expect(linesOf(plan.steps)).to.deep.equal(lines);
    });
  }

  it('warns if an even number of managers remains', () => {
    const warningOf = (nodes: ClusterNode[]): string | undefined =>
      managerCountWarning(planRemoval({ machine: member(3, nodes), nodes, withState: false }).steps, nodes);
    expect(warningOf(nodesOf(3, 3))).to.contain('2 managers will remain');
    expect(warningOf(nodesOf(3, 4))).to.equal(undefined);
  });

  it('refuses a removal if no other manager can carry it out', () => {
    const only = planRemoval({ machine: member(1, nodesOf(1, 2)), withState: false });
    expect(only).to.deep.equal({
      problem:
        'root@10.0.1.11: this machine is the only manager. Promote another node first: docker node promote m2',
      steps: [],
    });
    expect(planRemoval({ machine: member(4, four), withState: false }).problem).to.contain(
      'cannot reach a manager that can remove this machine from the cluster (managers: 10.0.1.11:2377, 10.0.1.12:2377, 10.0.1.13:2377)',
    );
  });

  it('adds a sudo user to the docker group once the package has created it', () => {
    expect(grow([fresh(1, { userWithoutDocker: 'ana' })]).lines).to.deep.equal([
      '  m1   install Enxame 0.2.0',
      '       add ana to the docker group, which grants root access',
      '       create the cluster',
    ]);
  });

  const withDead = (id: string): ClusterNode[] =>
    four.map((node) => (node.id === id ? { ...node, isUp: false, isWell: false } : node));
  const deadRemovals: [
    what: string,
    name: string,
    nodes: ClusterNode[],
    lines: string[],
    problem?: string,
  ][] = [
    [
      'a manager, and replaces it afterwards',
      '10.0.1.12',
      withDead('n2'),
      ['  m2   demote to worker', '       remove from the list of nodes', '  m4   promote to manager'],
    ],
    ['a worker by its name', 'm4', withDead('n4'), ['  m4   remove from the list of nodes']],
    ['not a node that is running', 'm4', four, [], 'the cluster still sees m4 as running'],
    ['not another dead node', 'm9', withDead('n4'), [], 'no node named m9. Its nodes are m1 (10.0.1.11), m2'],
  ];
  for (const [what, name, nodes, lines, problem] of deadRemovals) {
    it(`without ssh, removes ${what}`, () => {
      const plan = planDeadRemoval(name, nodes);
      expect(linesOf(plan.steps)).to.deep.equal(lines);
      if (problem === undefined) expect(plan.problem).to.equal(undefined);
      else expect(plan.problem).to.contain(problem);
    });
  }

  it('warns that a manager that stays locked after its upgrade loses its database to the standby', () => {
    const members = nodesOf(3, 4).map((node) => ({ node, machine: 'unreachable' }));
    const warnings = autolockWarnings(members, [
      { volumes: ['on-manager'], home: 'm2', isAutomatic: true },
      { volumes: ['on-worker'], home: 'm4', isAutomatic: true },
      { volumes: ['manual'], home: 'm2' },
    ]);
    expect(warnings).to.have.length(2);
    expect(warnings[1]).to.match(/^if m2 stays locked for a minute, the standby of on-manager takes over/);
  });

  const upgrade = (
    nodes: ClusterNode[],
    machines: (MachineFacts | string)[],
    to = '0.3.0',
  ): ReturnType<typeof planUpgrade> =>
    planUpgrade(
      nodes.map((node, place) => ({ node, machine: machines[place]! })),
      {
        version: to,
        build: to,
        packageFor: (architecture) =>
          architecture === 'amd64' && to === '0.3.0' ? { file: 'new.deb', sum: 'new' } : undefined,
      },
    );
  const all = (fields: Partial<MachineFacts> = {}): MachineFacts[] =>
    four.map((_, place) => member(place + 1, four, fields));
  it('upgrades the home of a volume that fails over just before the leader', () => {
    const members = all().map((machine, place) => ({ node: four[place]!, machine }));
    const target = { version: '0.3.0', build: '0.3.0', packageFor: () => ({ file: 'new.deb', sum: 'new' }) };
    const names = (homes: string[]) => planUpgrade(members, target, homes).steps.map(({ name }) => name);
    const [first, second, third, leader] = names([]);
    expect(names([first!, leader!])).to.deep.equal([second, third, first, leader]);
  });
  const down = four.map((node) => (node.id === 'n3' ? { ...node, isUp: false, isWell: false } : node));
  const newer = { version: '0.3.0', packageSum: 'new' };
  const upgrades: [
    what: string,
    nodes: ClusterNode[],
    machines: MachineFacts[],
    to: string,
    lines: string[],
  ][] = [
    [
      'workers first and the leader last',
      four,
      all(),
      '0.3.0',
      [
        '  m4   change Enxame from 0.2.0 to 0.3.0',
        '  m2   change Enxame from 0.2.0 to 0.3.0',
        '  m3   change Enxame from 0.2.0 to 0.3.0',
        '  m1   hand over leadership and change Enxame from 0.2.0 to 0.3.0',
      ],
    ],
    [
      'those alone that another run has not reached',
      four,
      all().map((machine, place) => (place === 1 || place === 3 ? { ...machine, ...newer } : machine)),
      '0.3.0',
      [
        '  m3   change Enxame from 0.2.0 to 0.3.0',
        '  m1   hand over leadership and change Enxame from 0.2.0 to 0.3.0',
      ],
    ],
    [
      'back what does not work with it, before all others',
      down,
      all({ ...newer, kept: ['0.2.0', '0.3.0'] }).map((machine, place) =>
        place === 0 ? member(1, four) : machine,
      ),
      '0.2.0',
      [
        '  m3   change Enxame from 0.3.0 to 0.2.0',
        '  m4   change Enxame from 0.3.0 to 0.2.0',
        '  m2   change Enxame from 0.3.0 to 0.2.0',
      ],
    ],
    ['nothing that has it', four, all(newer), '0.3.0', []],
    ['nothing that has it by hand', four, all({ version: '0.3.0' }), '0.3.0', []],
    [
      'another build of the same version',
      [four[3]!],
      [member(4, four, { version: '0.3.0', packageSum: 'other' })],
      '0.3.0',
      ['  m4   change Enxame from 0.3.0 to 0.3.0'],
    ],
  ];
  for (const [what, nodes, machines, to, lines] of upgrades) {
    it(`upgrades ${what}`, () => {
      const { problems, steps } = upgrade(nodes, machines, to);
      expect(problems).to.deep.equal([]);
      expect(linesOf(steps)).to.deep.equal(lines);
    });
  }

  const unready: [what: string, nodes: ClusterNode[], machines: (MachineFacts | string)[], words: string][] =
    [
      [
        'while a machine is not reached',
        four,
        [...all().slice(0, 3), 'ssh m4: No route to host'],
        "m4: ssh m4: No route to host\n  If the machine's ssh address is not 10.0.1.14, pass the correct address: enxame upgrade USER@HOST",
      ],
      [
        'on from a node that it has not become well with',
        down,
        all().map((machine, place) => (place === 2 ? { ...machine, ...newer } : machine)),
        'm3 already has Enxame 0.3.0 but is not healthy. Run "enxame status" to see why',
      ],
      [
        'without a package',
        four,
        all().map((machine, place) => (place === 1 ? { ...machine, architecture: 'arm64' } : machine)),
        "m2: cannot find enxame_0.3.0_arm64.deb on this computer or on m2. Pass the package's path with --package FILE",
      ],
    ];
  for (const [what, nodes, machines, words] of unready) {
    it(`does not upgrade ${what}`, () =>
      expect(upgrade(nodes, machines)).to.deep.equal({ problems: [words], steps: [] }));
  }

  it('installs the same version again where its daemon does not run', () => {
    const { node: _node, ...stopped } = { ...all()[2]!, ...newer };
    const { problems, steps } = upgrade(down, all().with(2, stopped));
    expect([problems, steps[0]?.name]).to.deep.equal([[], 'm3']);
  });

  it('parses the output of the inspection script', () => {
    const info = {
      ContainersRunning: 1,
      Swarm: {
        LocalNodeState: 'inactive',
        NodeID: '',
        NodeAddr: '',
        ControlAvailable: false,
        RemoteManagers: null,
      },
    };
    const answer = `name=m1\nsystem=Debian GNU/Linux 12 (bookworm)\narchitecture=x86_64\nkernel=6.1.0\nlibc=2.36\ncgroups=v2
systemd=yes\napt=yes\nwireguard=yes\naddress=10.0.1.11\nnetworks=10.0.1.0/24 172.17.0.0/16 \ntaken=2377 dockerd,2378 nc,\nfirewall=ufw\nclosed= 2377/tcp 4789/udp
dpkg=installed\nversion=0.2.0\npackage=0.2.0 5feceb66\nkept=0.1.9 0.2.0 \ninfo=${JSON.stringify(info)}\nnodes=`;
    expect(factsIn('m1', answer)).to.deep.equal({
      host: 'm1',
      name: 'm1',
      system: 'Debian GNU/Linux 12 (bookworm)',
      architecture: 'amd64',
      kernel: '6.1.0',
      cgroups: 'v2',
      libc: '2.36',
      hasSystemd: true,
      hasApt: true,
      hasWireGuard: true,
      address: '10.0.1.11',
      networks: ['10.0.1.0/24', '172.17.0.0/16'],
      firewall: { kind: 'ufw', closedPorts: ['2377/tcp', '4789/udp'] },
      takenPorts: ['2377 dockerd', '2378 nc'],
      version: '0.2.0',
      packageSum: '5feceb66',
      kept: ['0.1.9', '0.2.0'],
      node: { state: 'inactive', id: '', isManager: false, address: '', managers: [], containers: 1 },
    });
  });
});

describe('a rebuilt machine', () => {
  const nodes = nodesOf(3, 3).map((node) => ({ ...node, isUp: node.name !== 'm2' }));
  const stepsFor = (fields: Partial<MachineFacts>): string[] =>
    planGrowth({
      machines: [fresh(2, fields)],
      known: member(1, nodes),
      version: '0.2.0',
      packageFor: () => 'enxame.deb',
    }).steps.map((step) => (step.do === 'join' ? step.as : step.do));

  it('takes the place of its dead node', () => {
    expect(stepsFor({})).to.deep.equal(['install', 'demote', 'forget', 'manager']);
  });

  it('is told apart from a stopped member, and from a machine that shares only its name or its address', () => {
    const others: Partial<MachineFacts>[] = [
      { silentNode: { address: '10.0.1.12', managers: ['10.0.1.11:2377'] } },
      { host: 'root@10.0.9.9', address: '10.0.9.9' },
      { name: 'other' },
    ];
    expect(others.flatMap(stepsFor)).to.not.include('forget');
  });
});
