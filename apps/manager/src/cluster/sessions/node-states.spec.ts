import type { MachineStop, Node, NodeDescription, NodeId, NodeState } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import {
  isAgentAway,
  linkKeyPauseMs,
  nextLinkKeyChange,
  planNodeStates,
  type NodeObservation,
} from './node-states.js';

const description: NodeDescription = {
  hostname: 'n1',
  platform: { os: 'linux', architecture: 'x86_64' },
  resources: { nanoCpus: 2e9, memoryBytes: 1 },
  engine: { version: '1', labels: {} },
};
const id = 'node1' as NodeId;
const times = { nowMs: 10_000, startedAtMs: 9_000, heartbeatPeriodMs: 1000 };

function stored(state: NodeState, more: Partial<Node> = {}): Node {
  return {
    id,
    spec: { Role: 'worker', Availability: 'active' },
    index: 1,
    description,
    status: { state, message: '', address: '10.0.0.1' },
    version: 1,
    createdAtMs: 0,
    updatedAtMs: 0,
    ...more,
  };
}

function seen(connected: boolean, lastHeardMs: number, hungUp = false): NodeObservation {
  return { connected, hungUp, lastHeardMs, registration: { description, address: '10.0.0.1' } };
}

function stopping(reason: MachineStop, observation: NodeObservation): NodeObservation {
  return { ...observation, registration: { ...observation.registration, stopping: reason } };
}

describe('node states', () => {
  const table: [what: string, Node, NodeObservation | undefined, Partial<typeof times>, string][] = [
    ['ready and connected', stored('ready'), seen(true, 9_900), {}, 'nothing'],
    [
      'connected, and cannot start containers',
      stored('ready'),
      { ...seen(true, 9_900), startFault: 'no space' },
      {},
      'ready: no space',
    ],
    ['down and connected', stored('down'), seen(true, 9_900), {}, 'ready: '],
    [
      'session ended just now',
      stored('ready'),
      seen(false, 9_900),
      {},
      "disconnected: the node's connection to the leader was closed",
    ],
    ['silent for three periods', stored('ready'), seen(false, 7_000), {}, 'down: heartbeat failure'],
    [
      'silent for nearly three periods',
      stored('ready'),
      seen(false, 7_001),
      {},
      "disconnected: the node's connection to the leader was closed",
    ],
    [
      'hung up and silent for three periods: its agent is starting again',
      stored('ready'),
      seen(false, 7_000, true),
      {},
      "disconnected: the node's connection to the leader was closed",
    ],
    [
      'announced a restart 59 s ago',
      stored('ready'),
      { ...seen(false, 1_000, true), restarting: true },
      { nowMs: 60_000 },
      "disconnected: the node's daemon is restarting",
    ],
    [
      'announced a restart 60 s ago',
      stored('disconnected'),
      { ...seen(false, 0, true), restarting: true },
      { nowMs: 60_000 },
      'down: heartbeat failure',
    ],
    ['hung up for good', stored('disconnected'), seen(false, 0, true), {}, 'down: heartbeat failure'],
    [
      'left for good',
      stored('ready'),
      { ...seen(false, 9_999, true), left: true },
      {},
      'down: the node has left the cluster',
    ],
    [
      'shutting down',
      stored('ready'),
      stopping('poweroff', seen(true, 9_900)),
      {},
      'ready: the machine is shutting down',
    ],
    [
      'powered off',
      stored('ready'),
      { ...stopping('poweroff', seen(false, 9_999, true)), left: true },
      {},
      'down: the machine has shut down',
    ],
    [
      'rebooting',
      stored('down'),
      stopping('reboot', seen(false, 9_000)),
      {},
      'down: the machine is rebooting',
    ],
    [
      'rebooting for five minutes',
      stored('down'),
      stopping('reboot', seen(false, 0)),
      { nowMs: 300_000 },
      'down: the machine has shut down',
    ],
    ['down stays down while silent', stored('down'), seen(false, 7_000), {}, 'nothing'],
    [
      'not seen by a new leader',
      stored('ready'),
      undefined,
      {},
      'unknown: the node has not connected to the new leader yet',
    ],
    ['unknown already', stored('unknown'), undefined, {}, 'nothing'],
    [
      'not seen for six short periods, which is less than an agent may take to start',
      stored('unknown'),
      undefined,
      { startedAtMs: 4_000 },
      'nothing',
    ],
    [
      'not seen for six periods',
      stored('unknown'),
      undefined,
      { startedAtMs: 10_000, nowMs: 40_000, heartbeatPeriodMs: 5_000 },
      'down: heartbeat failure',
    ],
    ...(
      [
        [59_999, 'nothing'],
        [60_000, 'down: heartbeat failure'],
      ] as const
    ).map(([nowMs, expected]): (typeof table)[number] => [
      `announced a restart to the leader before this one, which has led for ${nowMs} ms`,
      stored('disconnected', {
        status: { ...stored('disconnected').status, message: "the node's daemon is restarting" },
      }),
      undefined,
      { startedAtMs: 0, nowMs, heartbeatPeriodMs: 5_000 },
      expected,
    ]),
    [
      'hung up on the leader before this one without an announcement',
      stored('disconnected'),
      undefined,
      { startedAtMs: 0, nowMs: 30_000, heartbeatPeriodMs: 5_000 },
      'down: heartbeat failure',
    ],
    [
      'joined lately, under an old leader',
      stored('unknown', { createdAtMs: 9_500 }),
      undefined,
      { startedAtMs: 0 },
      'nothing',
    ],
  ];
  for (const [what, node, observation, more, expected] of table) {
    it(`${what} -> ${expected}`, () => {
      const observations = new Map(observation ? [[id, observation]] : []);
      const changes = planNodeStates(viewOf({ nodes: [node] }), observations, { ...times, ...more });
      const texts = changes.map((change) => {
        if (change.op !== 'patch' || change.table !== 'nodes') return 'unexpected';
        const { status } = change.fields;
        return `${status?.state}: ${status?.message}`;
      });
      expect(texts).to.deep.equal(expected === 'nothing' ? [] : [expected]);
    });
  }

  it("stores a node's own description when it changes", () => {
    const newer = { ...description, resources: { nanoCpus: 4e9, memoryBytes: 2 } };
    const observation: NodeObservation = {
      connected: true,
      hungUp: false,
      lastHeardMs: 10_000,
      registration: { description: newer, address: '10.0.0.9' },
    };
    expect(
      planNodeStates(viewOf({ nodes: [stored('ready')] }), new Map([[id, observation]]), times),
    ).to.deep.equal([
      {
        op: 'patch',
        table: 'nodes',
        id,
        fields: { status: { state: 'ready', message: '', address: '10.0.0.9' }, description: newer },
      },
    ]);
  });

  it('changes link keys one node at a time, while all other nodes are connected', () => {
    const [other, off] = ['m2' as NodeId, 'm3' as NodeId];
    const known = (own: NodeId, state: NodeState, linkKey: string): Readonly<Node> => {
      const node = stored(state);
      return { ...node, id: own, status: { ...node.status, linkKey } };
    };
    const nodes = [known(id, 'ready', 'a'), known(other, 'ready', 'b'), known(off, 'down', 'c')];
    const says = (linkKey: string, connected = true): NodeObservation => ({
      connected,
      hungUp: false,
      lastHeardMs: 0,
      registration: { description, address: '10.0.0.9', linkKey },
    });
    const turn = (observations: [NodeId, NodeObservation][], afterMs = linkKeyPauseMs): NodeId | undefined =>
      nextLinkKeyChange(viewOf({ nodes }), new Map(observations), { nowMs: afterMs, changedAtMs: 0 });
    const both: [NodeId, NodeObservation][] = [
      [id, says('a2')],
      [other, says('b2')],
    ];
    expect(turn(both)).to.equal(id);
    expect(turn(both, linkKeyPauseMs - 1)).to.equal(undefined);
    expect(turn([both[0]!, [other, says('b', false)]])).to.equal(undefined);
    expect(turn([[id, says('a')], both[1]!])).to.equal(other);
    const keys = planNodeStates(viewOf({ nodes }), new Map(both), { ...times, linkKeyTurn: other }).flatMap(
      (change) => (change.op === 'patch' ? (change.fields as Partial<Node>).status?.linkKey : []),
    );
    expect(keys).to.deep.equal(['b2', 'a']);
  });
});

describe('a silent agent', () => {
  for (const [when, isMachineUp, lastHeardMs, nowMs, isAwaited] of [
    ['while its machine accepts connections', true, 0, 40_000, true],
    ['for more than a minute', true, 0, 61_000, false],
    ['if its machine is silent too', false, 0, 40_000, false],
    ['for the sake of an earlier silence', true, 20_000, 40_000, false],
  ] as const)
    it(`is ${isAwaited ? '' : 'not '}awaited ${when}`, () => {
      const seen = {
        connected: false,
        hungUp: false,
        lastHeardMs,
        silence: { sinceMs: 0, isMachineUp },
        registration: {},
      };
      expect(isAgentAway(seen as NodeObservation, nowMs)).to.equal(isAwaited);
    });
});
