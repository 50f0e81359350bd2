import type { GatheredHealth, LinkFault, NodeId } from '#libs/model';
import {
  about,
  takingOver,
  aboutService,
  problem,
  problemsOf,
  blockedPorts,
  blockedPaths,
  findingsOf,
  productVersionIn,
  type ClusterFacts,
  type Facts,
  type NoNodeFacts,
  type NodeAloneFacts,
  type NodeFacts,
} from '#libs/status';
import { expect } from 'chai';
import { screenOf } from './screen.js';
import { sshLogin } from './status.js';

const nowMs = Date.parse('2026-03-01T12:00:00Z');
const dayMs = 24 * 3_600_000;
const health = {
  nowMs,
  disk: { path: '/var/lib/enxame', bytes: 100e9, freeBytes: 41.5e9 },
  certificateEndsAtMs: nowMs + 80 * dayMs,
  clockAheadMs: 0,
};

function node(number: number, fields: Partial<NodeFacts> = {}): NodeFacts {
  const address = `10.0.1.${10 + number}`;
  const common = {
    name: `m${number}`,
    address,
    state: 'ready',
    availability: 'active',
    version: '0.7.0',
    health,
  };
  return { ...common, role: 'worker', ...fields };
}
const manager = (number: number, fields: Partial<NodeFacts> = {}): NodeFacts =>
  node(number, { role: number === 1 ? 'leader' : 'manager', isReachable: true, ...fields });

const well: ClusterFacts = {
  kind: 'cluster',
  nowMs,
  nodes: [manager(1), manager(2), manager(3)],
  services: [{ name: 'web', running: 3, wanted: 3 }],
  certificateLifeMs: 90 * dayMs,
  rootEndsAtMs: nowMs + 7_000 * dayMs,
  backup: { to: '/mnt/backups', keep: 7, daily: true, lastAtMs: nowMs - 5 * 3_600_000 },
  blocked: [],
  encryption: 'auto',
  warnings: [],
};
const alone: NodeAloneFacts = {
  kind: 'node',
  nowMs,
  name: 'm4',
  version: '0.7.0',
  state: 'active',
  managers: ['10.0.1.11:2377'],
  health,
  warnings: [],
};
const none: NoNodeFacts = {
  kind: 'none',
  socket: '/run/docker.sock',
  reason: 'silent',
  hasService: true,
  localClusters: [],
};
const withDisk = (freeBytes: number) => ({ ...health, disk: { ...health.disk, freeBytes } });
const ahead = { health: { ...health, clockAheadMs: 7_200_000 } };
const withNodes = (...nodes: NodeFacts[]): ClusterFacts => ({ ...well, nodes });
const silent = (facts: NodeFacts): NodeFacts => {
  const { health: _, ...rest } = facts;
  return rest;
};

/** In `found`, `+` marks advice and `!` marks a problem. The suggested commands follow. */
const cases: [what: string, facts: Facts, found: string[][]][] = [
  ['a cluster that is well', well, []],
  [
    'a node that is down',
    withNodes(manager(1), manager(2), silent(manager(3, { state: 'down', message: 'heartbeat failure' }))),
    [
      [
        '! Node m3 is down: heartbeat failure',
        'ssh root@10.0.1.13 systemctl restart enxame',
        'docker node demote m3 && docker node rm --force m3   # if the machine is permanently lost',
      ],
    ],
  ],
  [
    'a manager that a failover still needs',
    {
      ...withNodes(manager(1), manager(2), silent(manager(3, { state: 'down' }))),
      observed: [about('standby', { type: 'volume', name: 'db' }, problem(`The standby ${takingOver}.`))],
    },
    [
      ['! Node m3 is down.', 'ssh root@10.0.1.13 systemctl restart enxame'],
      ['! The standby is taking over.'],
    ],
  ],
  [
    'a node that cannot start containers',
    withNodes(manager(1), node(2, { state: 'unknown', message: 'no space left on device' })),
    [['! Node m2 cannot run new tasks: no space left on device', 'ssh root@10.0.1.12 docker image prune -a']],
  ],
  [
    'a manager that the others do not reach',
    withNodes(manager(1), manager(2), manager(3, { isReachable: false })),
    [['! The other managers cannot reach the manager on m3.', 'ssh root@10.0.1.13 systemctl restart enxame']],
  ],
  [
    'a lost quorum',
    { ...withNodes(manager(1), silent(manager(2)), silent(manager(3))), leaderFault: 'no leader' },
    [
      [
        '! The cluster has lost quorum: 1 of 3 managers are reachable and 2 are needed.',
        'ssh root@10.0.1.12 systemctl restart enxame',
        'ssh root@10.0.1.13 systemctl restart enxame',
        'docker swarm init --force-new-cluster   # on this manager, only if the others are permanently lost',
      ],
    ],
  ],
  [
    'a machine that is off, and one whose service is stopped',
    withNodes(
      manager(1),
      silent(node(2, { state: 'down', silence: 'unreachable' })),
      silent(node(3, { state: 'down', silence: 'stopped' })),
    ),
    [
      [
        '! Node m2 is down: the machine does not respond. It is powered off, disconnected or blocked by a firewall.',
        'ping -c 3 10.0.1.12   # power on m2 or fix its network; Enxame starts at boot',
        'docker node rm --force m2   # if the machine is permanently lost',
      ],
      [
        '! Node m3 is down: the machine is up, but Enxame is not running on it.',
        'ssh root@10.0.1.13 systemctl restart enxame',
        'docker node rm --force m3   # if the machine is permanently lost',
      ],
    ],
  ],
  [
    'a certificate from a clock that was ahead',
    withNodes(manager(1), silent(node(2, { state: 'unknown', silence: 'clock' }))),
    [
      [
        `! The certificate of m2 is not valid yet: its start time is later than this manager's clock (${new Date(nowMs).toISOString()}). ` +
          "Either this manager's clock is behind, or the certificate was issued by a manager whose clock was ahead. The node renews the certificate once the clocks are correct.",
        'ssh root@10.0.1.11 timedatectl set-ntp true',
        'ssh root@10.0.1.12 timedatectl set-ntp true',
      ],
    ],
  ],
  [
    'the same on the only manager, which is not a lost quorum',
    { ...withNodes(silent(manager(1, { silence: 'clock' }))), leaderFault: 'wrong clock' },
    [
      ['! The cluster has no leader at the moment: wrong clock'],
      [
        `! The certificate of m1 is not valid yet: its start time is later than this manager's clock (${new Date(nowMs).toISOString()}). ` +
          "Either this manager's clock is behind, or the certificate was issued by a manager whose clock was ahead. The node renews the certificate once the clocks are correct.",
        'ssh root@10.0.1.11 timedatectl set-ntp true',
      ],
    ],
  ],
  ['one machine alone', withNodes(manager(1)), []],
  [
    'traffic that crosses public addresses in plain',
    {
      ...withNodes(manager(1, { isPublic: true }), manager(2), manager(3, { isPublic: true })),
      encryption: 'off',
    },
    [
      [
        '+ Traffic between nodes is not encrypted, although m1 and m3 have public addresses.',
        'ssh root@10.0.1.11 enxame up localhost --encryption auto   # needs 2378/udp open between all nodes',
      ],
    ],
  ],
  [
    'a node that cannot encrypt what is to be',
    withNodes(manager(1, { isPublic: true }), manager(2, { lacksWireGuard: true }), manager(3)),
    [
      [
        '+ Node m2 has no WireGuard, so its traffic over public addresses is not encrypted.',
        'ssh root@10.0.1.12 apt install wireguard-tools',
        'ssh root@10.0.1.12 systemctl restart enxame',
      ],
    ],
  ],
  [
    'a node that is left out for that',
    { ...withNodes(manager(1), manager(2, { lacksWireGuard: true }), manager(3)), encryption: 'on' },
    [
      [
        '! Node m2 has no WireGuard, so it cannot run tasks on overlay networks.',
        'ssh root@10.0.1.12 apt install wireguard-tools',
        'ssh root@10.0.1.12 systemctl restart enxame',
      ],
    ],
  ],
  [
    'one manager for all',
    withNodes(manager(1), node(2), node(3)),
    [
      [
        '+ m1 is the only manager. If it goes down, you cannot change the cluster until it is back.',
        'docker node promote m2 m3',
      ],
    ],
  ],
  [
    'a drain that waits for a migration',
    withNodes(manager(1), node(2, { availability: 'drain', awaitedJobs: ['shop_migrate'] })),
    [['+ Node m2 is being drained, and waits for job shop_migrate to finish.', 'enxame why shop_migrate']],
  ],
  [
    'an even number of managers',
    withNodes(manager(1), manager(2), node(3, { availability: 'drain' })),
    [
      [
        '+ The cluster has 2 managers. Use an odd number: an even number adds no fault tolerance.',
        'docker node demote m2   # or add another manager',
      ],
      ['+ Node m3 is drained.', 'docker node update --availability active m3'],
    ],
  ],
  [
    'a full disk, a clock that is wrong and a certificate nobody renews',
    withNodes(
      manager(1, { health: withDisk(0.9e9) }),
      manager(2, { health: { ...health, clockAheadMs: -90_000 } }),
      manager(3, { health: { ...health, certificateEndsAtMs: nowMs + 5 * dayMs } }),
    ),
    [
      [
        '! The disk of m1 is nearly full: 900 MB of 100 GB free in /var/lib/enxame.',
        'ssh root@10.0.1.11 docker image prune -a',
      ],
      [
        '! The certificate of m3 expires in 5 days and its automatic renewal is overdue.',
        'ssh root@10.0.1.13 systemctl restart enxame',
      ],
      ['! The clock of m2 is 90 seconds behind.', 'ssh root@10.0.1.12 timedatectl set-ntp true'],
    ],
  ],
  [
    'a manager whose HTTPS port is taken',
    withNodes(
      manager(1),
      manager(2, { health: { ...health, apiFault: 'cannot open port 7443 on m2: listen EADDRINUSE' } }),
      manager(3),
    ),
    [
      [
        '! The HTTPS API on m2 has a problem: cannot open port 7443 on m2: listen EADDRINUSE',
        'ssh root@10.0.1.12 ss -ltnp   # shows which program has the port',
      ],
    ],
  ],
  [
    'a wrong clock on the manager that compares them',
    withNodes(manager(1), manager(2, ahead), manager(3, ahead)),
    [['! The clock of m1 is 2 hours behind.', 'ssh root@10.0.1.11 timedatectl set-ntp true']],
  ],
  [
    'a node without the disk of its volumes',
    withNodes(
      manager(1),
      manager(2, { health: { ...health, missingDisk: 'a disk is not mounted' } }),
      manager(3),
    ),
    [['! On m2, a disk is not mounted', 'ssh root@10.0.1.12 findmnt --verify']],
  ],
  [
    'different versions',
    withNodes(manager(1), manager(2), manager(3, { version: '0.1.0' })),
    [['+ Nodes run different versions: 0.7.0 on m1 and m2, 0.1.0 on m3.', 'enxame upgrade']],
  ],
  [
    'services that are not as they should be',
    {
      ...well,
      services: [
        { name: 'web', running: 2, wanted: 3 },
        { name: 'api', running: 2, wanted: 3, updateState: 'updating' },
        { name: 'shop', running: 3, wanted: 3, updateState: 'paused', updateMessage: 'a task failed' },
        { name: 'old', running: 1, wanted: 1, updateState: 'rollback_paused', updateMessage: 'no image' },
      ],
    },
    [
      ['! Service web has 2/3 replicas running.', 'docker service ps --no-trunc web'],
      [
        '! The update of service shop is paused: a task failed',
        'docker service ps --no-trunc shop',
        'docker service rollback shop',
      ],
      ['! The update of service old is paused: no image', 'enxame why old'],
    ],
  ],
  [
    'a root that ends and no backup',
    { ...well, rootEndsAtMs: nowMs + 30 * dayMs, backup: { to: '/b', keep: 7, daily: false } },
    [
      ["! The cluster's root certificate expires in 30 days.", 'docker swarm ca --rotate'],
      [
        '+ This cluster has no backup.',
        'enxame backup target set --help   # back up to S3, SFTP or a shared directory',
      ],
    ],
  ],
  ['a backup target instead of files', { ...well, backup: undefined, targetBackup: { sinceMs: nowMs } }, []],
  [
    'a backup target that fails',
    { ...well, targetBackup: { sinceMs: nowMs, error: 'no space left' } },
    [["! The last backup of the cluster's state failed: no space left", 'enxame backup now']],
  ],
  [
    'an unfinished restore, which keeps its node paused',
    {
      ...well,
      nodes: well.nodes.map((each) => ({ ...each, availability: 'pause' })),
      targetBackup: { sinceMs: nowMs, isRestoring: true },
    },
    [
      [
        '! The restore of this cluster has not finished. If "enxame restore --from" was interrupted, run it again.',
      ],
    ],
  ],
  [
    'a daily backup that fails',
    { ...well, backup: { to: '/b', keep: 7, daily: true, lastError: 'no space left' } },
    [['! The last backup failed: no space left', 'enxame backup --to /b --daily']],
  ],
  [
    'a backup of long ago',
    { ...well, backup: { to: '/b', keep: 7, daily: false, lastAtMs: nowMs - 9 * dayMs } },
    [['+ The last backup is 9 days old.', 'enxame backup --to /b --daily']],
  ],
  ['a worker', alone, []],
  ['a node in no cluster', { ...alone, state: 'inactive', managers: [] }, []],
  [
    'a worker that does not find its managers',
    { ...alone, error: 'no manager answers' },
    [
      [
        '! Node m4 is waiting to connect to its cluster: no manager answers',
        'ssh root@10.0.1.11 enxame status',
      ],
    ],
  ],
  [
    'a locked manager',
    { ...alone, state: 'locked' },
    [['! The manager on m4 is locked.', 'docker swarm unlock']],
  ],
  [
    'what the node warns of',
    { ...alone, warnings: ['WARNING: 4789/udp is closed'] },
    [['! 4789/udp is closed']],
  ],
  [
    'a stopped service',
    none,
    [['! Enxame is not running: nothing is listening on /run/docker.sock.', 'systemctl start enxame']],
  ],
  [
    'a socket of others',
    { ...none, reason: 'forbidden' },
    [
      [
        '! Permission denied on /run/docker.sock: only root and the docker group may use it.',
        'sudo enxame status',
      ],
    ],
  ],
  [
    'a dockerd, and a local cluster beside',
    { ...none, reason: 'other-engine', hasService: false, localClusters: ['/run/enxame/dev/node-1.sock'] },
    [
      [
        '! /run/docker.sock belongs to another container engine, not to Enxame.',
        'enxame daemon   # or install the package, which includes a systemd service',
        'DOCKER_HOST=unix:///run/enxame/dev/node-1.sock enxame status   # or check the local cluster at this socket',
      ],
    ],
  ],
];

/**
 * Returns the health of nodes 1 to 3. `faults` has each node's failed link tests, and `heard` has the nodes whose
 * packets it received.
 */
function gathered(faults: Record<number, LinkFault[]>, heard: Record<number, number[]>): GatheredHealth[] {
  return [1, 2, 3].map((number) => ({
    id: `n${number}` as NodeId,
    hostname: `m${number}`,
    address: `10.0.1.${10 + number}`,
    overlayAddress: `10.0.1.${10 + number}`,
    hasWireGuard: true,
    isManager: true,
    health: {
      ...health,
      links: { tried: 2, faults: faults[number] ?? [], untested: [] },
      heard: (heard[number] ?? []).map((one) => `n${one}` as NodeId),
    },
  }));
}
const fault = (to: number, port: string, how: LinkFault['how'] = 'silent'): LinkFault => ({
  to: `n${to}` as NodeId,
  hostname: `m${to}`,
  port,
  how,
});

describe('paths between nodes', () => {
  const ways: [what: string, nodes: GatheredHealth[], found: string[]][] = [
    ['open ones', gathered({}, {}), []],
    [
      'a port that some are kept from',
      gathered({ 1: [fault(2, '2378/tcp')], 3: [fault(2, '2378/tcp')] }, {}),
      ['Port 2378/tcp on m2 is blocked for traffic from m1 and m3.'],
    ],
    [
      'an overlay that is closed on one side, which both notice',
      gathered({ 1: [fault(2, '4789/udp')], 2: [fault(1, '4789/udp')] }, { 1: [2, 3], 2: [] }),
      ['Port 4789/udp on m2 is blocked for traffic from m1.'],
    ],
    [
      'an overlay that is closed on both sides',
      gathered({ 1: [fault(2, '4789/udp')], 2: [fault(1, '4789/udp')] }, {}),
      [
        'Port 4789/udp on m2 is blocked for traffic from m1.',
        'Port 4789/udp on m1 is blocked for traffic from m2.',
      ],
    ],
    [
      'a port without a program',
      gathered({ 1: [fault(2, '2377/tcp', 'refused')] }, {}),
      ['Port 2377/tcp on m2 refuses connections from m1.'],
    ],
    [
      'a node that is closed altogether, so that its manager cannot ask it',
      gathered({ 1: [fault(2, '2378/tcp'), fault(2, '4789/udp')] }, {}).map((node) =>
        node.hostname === 'm2' ? { ...node, health: undefined } : node,
      ) as GatheredHealth[],
      [
        'Port 2378/tcp on m2 is blocked for traffic from m1.',
        'Port 4789/udp on m2 is blocked for traffic from m1.',
      ],
    ],
    [
      'a node that is away, which is told elsewhere',
      gathered({ 1: [fault(2, '2378/tcp')] }, {}).filter(({ hostname }) => hostname !== 'm2'),
      [],
    ],
  ];
  for (const [what, nodes, found] of ways) {
    it(`lists the blocked ports for ${what}`, () => {
      expect(blockedPorts({ blocked: blockedPaths(nodes) }).map((each) => each.what)).to.deep.equal(found);
    });
  }
});

describe('enxame status', () => {
  for (const [what, facts, found] of cases) {
    it(`gives the findings for ${what}`, () => {
      expect(
        findingsOf(facts).map((each) => [
          `${each.kind === 'wrong' ? '!' : '+'} ${each.what}`,
          ...each.commands,
        ]),
      ).to.deep.equal(found);
    });
  }

  it('suggests commands for the user who runs it', () => {
    const login = sshLogin({ USER: 'root', SUDO_USER: 'ana' });
    const [finding] = findingsOf(withNodes(manager(1, { health: withDisk(0) })), login);
    expect(finding?.commands).to.deep.equal(['ssh -t ana@10.0.1.11 sudo docker image prune -a']);
    expect(findingsOf(none, login)[0]?.commands).to.deep.equal(['sudo systemctl start enxame']);
    expect(screenOf(alone, [], login)).to.contain('ssh -t ana@10.0.1.11 sudo enxame status');
  });

  it('traces problems to a rebooting node, but not those of other stacks', () => {
    const tasks = {
      name: 'db',
      completed: 0,
      abandoned: 0,
      isCrashLooping: false,
      tasks: [],
      lostNode: 'm2',
    };
    const found = problemsOf({
      ...withNodes(manager(1), silent(node(2, { state: 'down', isRebooting: true }))),
      services: [
        { name: 'db', stack: 'shop', running: 0, wanted: 1, health: tasks },
        { name: 'web', stack: 'shop', running: 1, wanted: 1 },
        { name: 'blog', running: 1, wanted: 1 },
      ],
      observed: ['web', 'blog'].map((name) => aboutService('requests', name, problem('Requests fail.'))),
    });
    expect(
      found.map(({ key, stack, causeKey, isPlanned }) => [key, stack, causeKey, isPlanned]),
    ).to.deep.equal([
      ['node/node/m2', undefined, undefined, true],
      ['tasks/service/db', 'shop', 'node/node/m2', true],
      ['requests/service/web', 'shop', 'node/node/m2', true],
      ['requests/service/blog', undefined, undefined, undefined],
    ]);
  });

  it('does not blame a node for errors that began long after it was lost', () => {
    const db = { name: 'db', completed: 0, abandoned: 0, isCrashLooping: false, tasks: [], lostNode: 'm2' };
    const causes = [60_000, dayMs].map(
      (afterMs) =>
        problemsOf({
          ...withNodes(manager(1), silent(node(2, { state: 'down', updatedAtMs: dayMs }))),
          services: [
            { name: 'db', stack: 'shop', running: 0, wanted: 1, health: db },
            { name: 'web', stack: 'shop', running: 1, wanted: 1 },
          ],
          observed: [
            aboutService('requests', 'web', { ...problem('Requests fail.'), beganAtMs: dayMs + afterMs }),
          ],
        }).at(-1)?.causeKey,
    );
    expect(causes).to.deep.equal(['node/node/m2', undefined]);
  });

  it('keeps the same key for a disk problem from the forecast until the disk is full', () => {
    const filling = { ...health, disk: { ...health.disk, fullInMs: dayMs / 2 } };
    const [soon, full] = [filling, withDisk(0)].flatMap((each) =>
      problemsOf(withNodes(manager(1, { health: each }))),
    );
    expect(soon?.message).to.contain('will be full in about 12 hours');
    expect([soon?.key, full?.key]).to.deep.equal(['disk/node/m1', 'disk/node/m1']);
  });

  it('shows the cluster on one screen', () => {
    const facts = { ...well, services: [{ name: 'web', running: 2, wanted: 3 }] };
    expect(
      screenOf(facts, findingsOf(facts)),
    ).to.equal(`3 nodes, 3 managers: the cluster tolerates the loss of 1 manager.

NODE   ADDRESS     ROLE      STATE   VERSION   DISK FREE           CERTIFICATE
m1     10.0.1.11   leader    ready   0.7.0     41.5 GB of 100 GB   80 days, auto-renews
m2     10.0.1.12   manager   ready   0.7.0     41.5 GB of 100 GB   80 days, auto-renews
m3     10.0.1.13   manager   ready   0.7.0     41.5 GB of 100 GB   80 days, auto-renews

Last backup: 5 hours ago, to /mnt/backups, repeated daily.
Traffic between nodes: not encrypted, except on encrypted overlay networks.

Problems
  Service web has 2/3 replicas running.
      docker service ps --no-trunc web
`);
  });

  it('tells the user on a worker to ask a manager for the whole cluster', () => {
    expect(screenOf(alone, [])).to.equal(`m4 runs Enxame 0.7.0. Disk: 41.5 GB of 100 GB free.
It is a worker. To see the whole cluster, ask a manager:
      ssh root@10.0.1.11 enxame status

No problems found.
`);
  });

  it('reads the login from the context and the version from the engine', () => {
    expect(sshLogin({ USER: 'laptop' }, 'ssh://ana@m1:22')).to.equal('ana');
    expect(productVersionIn('28.2.2+enxame.0.2.0')).to.equal('0.2.0');
    expect(productVersionIn('0.1.0')).to.equal('0.1.0');
  });
});
