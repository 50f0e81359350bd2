import { eventually } from '#libs/concurrency/testing';
import { type AssignmentItem, type Change, type NodeId, type TaskId } from '#libs/model';
import { promotions } from '#libs/orchestrator';
import { expect } from 'chai';
import fc from 'fast-check';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { keyOf, splitKey, type ItemKey } from './assignment-items.js';
import { pathsStayMs } from './closed-entries.js';
import { Dispatcher } from './dispatcher.js';
import type { ItemKind } from './item-kinds.js';
import { keptMsMax } from './last-endpoints.js';
import { sharedItem, ownItems, plainTask } from './testing/example-cluster.js';
import { Follower } from './testing/follower.js';
import { MemoryStore } from './testing/memory-store.js';
import { firstChanges, neededBy, nodes, reach, step } from './testing/changing-cluster.js';

/** A feature's kind with an item for every task, for an audience that nodes enter and leave. */
const notes: ItemKind = {
  kind: 'zoo/note',
  ids: (view) => Array.from(view.tasks.all(), ({ id }) => id),
  build(view, id) {
    const task = view.tasks.get(id);
    return (
      task && {
        kind: 'zoo/note',
        id,
        version: task.version,
      }
    );
  },
  onChange({ table, id }, _view, rebuild) {
    if (table === 'tasks') rebuild(id);
  },
  audience: ({ index, version }) => (index + version) % 2 === 0,
};

function expectedOf(store: MemoryStore, nodeId: NodeId): AssignmentItem[] {
  const view = store.view();
  const shared = [...neededBy(view, nodeId)].map((key) => {
    const { kind, id } = splitKey(key);
    return sharedItem(view, kind as AssignmentItem['kind'], id) as AssignmentItem;
  });
  const own = ownItems(view, nodeId, ({ desiredState }) => desiredState);
  const ids = notes.audience!(view.nodes.get(nodeId)!) ? [...notes.ids(view)] : [];
  const noted = ids.map((id) => notes.build(view, id)!);
  const items = new Map<ItemKey, AssignmentItem>(
    [...shared, ...own, ...noted].map((item) => [keyOf(item), item]),
  );
  const sorted = [...items].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, item]) => item);
  return JSON.parse(JSON.stringify(sorted)) as AssignmentItem[];
}

/** Further actions, in addition to those of `step`. */
const verbs = ['fill', 'drain', 'disconnect', 'connect', 'stop a task', 'pause', 'new leader'] as const;
const roundMs = 4;
const settleMsMax = 10_000;

/** Resolves when every node has the items that it needs. On timeout, fails with the first difference. */
async function settled(
  store: MemoryStore,
  followers: readonly Follower[],
  tick = (): void => undefined,
): Promise<void> {
  const deadline = performance.now() + settleMsMax;
  const isSettled = (): boolean =>
    followers.every(({ nodeId, items }) => isDeepStrictEqual(items, expectedOf(store, nodeId)));
  for (; !isSettled() && performance.now() < deadline; tick()) await delay(1);
  for (const { nodeId, items } of followers) expect(items, nodeId).to.deep.equal(expectedOf(store, nodeId));
}

/** Creates all nodes and networks of the example, and a function that starts a leader for them. */
async function newCluster(topicEntriesMax: number, featureKinds = [notes], gateWaitMsMax = 1e9) {
  const store = new MemoryStore(() => 1);
  await store.propose(firstChanges);
  for (const index of nodes.keys()) await store.propose(step(store.view(), [0, index, 0, 0]));
  let term = 0;
  const [awayAgents, unheard] = [new Set<NodeId>(), new Set<NodeId>()];
  const time = { nowMs: 1 };
  const lead = async (): Promise<Dispatcher> => {
    const options = {
      store,
      clock: { nowMs: () => time.nowMs },
      log: () => undefined,
      isAgentAway: (id: NodeId) => awayAgents.has(id),
      isUnheard: (id: NodeId) => unheard.has(id),
    };
    const limits = { reach, topicEntriesMax };
    const leader = new Dispatcher({ ...options, gateWaitMsMax: () => gateWaitMsMax, limits, featureKinds });
    await leader.start(++term, new AbortController().signal);
    return leader;
  };
  return { store, lead, awayAgents, unheard, time };
}

describe('the dispatcher', () => {
  it('leaves each node with the same items as a full sync would, whatever it missed', async () => {
    const number = fc.nat({ max: 11 });
    const verb = fc.nat({ max: 5 + verbs.length });
    const steps = fc.array(fc.tuple(verb, number, number, number), { maxLength: 120, size: 'max' });
    await fc.assert(
      fc.asyncProperty(steps, async (drawn) => {
        const { store, lead, time } = await newCluster(drawn.length % 2 === 0 ? 6 : 1_000);
        let leader = await lead();
        const followers = nodes.map((id) => new Follower(leader, id as NodeId));
        const exists = ({ nodeId }: Follower): boolean => store.view().nodes.get(nodeId) !== undefined;
        const propose = async (wanted: Change[]): Promise<void> => {
          if (wanted.length > 0) await store.propose(wanted);
          for (const follower of followers) if (!exists(follower)) follower.disconnect();
        };
        try {
          for (const numbers of drawn) {
            const follower = followers[numbers[1] % nodes.length] as Follower;
            switch (verbs[numbers[0] - 6]) {
              case undefined:
                await propose(step(store.view(), numbers));
                break;
              case 'fill':
                follower.isFull = true;
                break;
              case 'drain':
                follower.drain();
                break;
              case 'disconnect':
                follower.disconnect();
                break;
              case 'connect':
                if (exists(follower)) follower.connect();
                break;
              case 'stop a task':
                await propose(stopped(store, `t${numbers[3] % 8}`));
                break;
              case 'new leader':
                if (numbers[1] > 2) break;
                leader.stop();
                leader = await lead();
                for (const each of followers) each.follow(leader);
                break;
              case 'pause':
                await delay(roundMs);
            }
          }
          const there = followers.filter(exists);
          for (const follower of there) if (!follower.isConnected) follower.connect();
          for (const follower of there) follower.drain();
          await settled(store, there, () => {
            time.nowMs += pathsStayMs.max;
            leader.checkGates();
          });
        } finally {
          leader.stop();
        }
      }),
      { seed: 5, numRuns: 40 },
    );
  });

  it('sends a long list as a delta', async () => {
    const { store, lead } = await newCluster(1_000);
    const leader = await lead();
    const followers = nodes.map((id) => new Follower(leader, id as NodeId));
    try {
      for (const follower of followers) follower.connect();
      await store.propose(step(store.view(), [1, 0, 0, 0]));
      // One task on each node, all of one service and on one network.
      for (const index of nodes.keys()) {
        const task = {
          ...plainTask(`t${index}`, `n${index}`, 'running', 'running'),
          serviceId: 'web' as never,
        };
        const networks = [{ networkId: 'front' as never, address: '10.0.0.1' }];
        await store.propose([{ op: 'put', table: 'tasks', object: { ...task, networks } }]);
      }
      await settled(store, followers);
      const before = followers.map(({ changes }) => changes);
      await store.propose(stopped(store, 't3'));
      await settled(store, followers);
      const told = followers.map(({ changes }, index) => changes - before[index]!);
      expect(told).to.deep.equal(nodes.map(() => 1));
    } finally {
      leader.stop();
    }
  });

  for (const [why, undone] of [
    ['its agent is expected back'],
    ['a new leader has not heard from it'],
    ['its agent is expected back, also in a rollback from a version that works', 'succeeded'],
    ['its agent is expected back, but not in a rollback from a version that has failed', 'failed'],
  ] as const)
    it(`holds a stop for a node that is down while ${why}`, async () => {
      const { store, lead, awayAgents, unheard } = await newCluster(1_000);
      const missing = why.includes('agent') ? awayAgents : unheard;
      const leader = await lead();
      const followers = nodes.map((id) => new Follower(leader, id as NodeId));
      const [host, away] = [followers[0]!, followers[2]!];
      const told = () => host.items.find((item) => item.kind === 'task');
      try {
        for (const follower of followers) follower.connect();
        await store.propose(step(store.view(), [1, 0, 0, 0]));
        for (const index of [0, 1, 2]) {
          const task = plainTask(`t${index}`, `n${index}`, 'running', 'running');
          const networks = [{ networkId: 'front' as never, address: `10.0.0.${index + 1}` }];
          const object = { ...task, serviceId: 'web' as never, networks };
          await store.propose([{ op: 'put', table: 'tasks', object }]);
        }
        if (undone !== undefined) {
          const rollouts = [
            { kind: 'update', state: undone, to: {} },
            { kind: 'rollback', state: 'running', to: {} },
          ] as never;
          const object = { ...plainTask('next', 'n1', 'ready', 'ready'), serviceId: 'web' as never };
          await store.propose([
            { op: 'patch', table: 'services', id: 'web' as never, fields: { rollouts } },
            { op: 'put', table: 'tasks', object },
          ]);
        }
        await settled(store, followers);
        away.disconnect();
        missing.add(away.nodeId);
        const status = { ...store.view().nodes.get(away.nodeId)!.status, state: 'down' as const };
        await store.propose([{ op: 'patch', table: 'nodes', id: away.nodeId, fields: { status } }]);
        await store.propose(stopped(store, 't0'));
        await eventually(() =>
          host.items.some((item) => item.kind === 'balance' && item.endpoints.length === 1),
        );
        await delay(20 * roundMs);
        if (undone !== 'failed') expect(told()).to.include({ desiredState: 'running' });
        if (undone !== 'failed') missing.clear();
        leader.checkGates();
        await eventually(() => told()?.desiredState === 'shutdown');
      } finally {
        leader.stop();
      }
    });

  for (const end of [
    'its successor runs',
    'the time is up',
    'its agent is given up',
    'a new leader gives its node up',
  ] as const)
    it(`keeps a service's last task on a node that is down with its agent away, until ${end}`, async () => {
      const ofGateways: ItemKind = {
        kind: 'zoo/kept',
        ids: () => ['web'],
        build: (_view, id, kept) => kept && { kind: 'zoo/kept', id },
        reaches: () => [],
      };
      const { store, lead, awayAgents, unheard, time } = await newCluster(1_000, [notes, ofGateways]);
      let leader = await lead();
      const followers = nodes.map((id) => new Follower(leader, id as NodeId));
      const [host, other] = [followers[0]!, followers[1]!];
      const told = () => host.items.find((item) => item.kind === 'task')?.desiredState;
      const endpoints = () =>
        other.items.flatMap((item) =>
          item.kind === 'balance' ? item.endpoints.map(({ taskId }) => taskId) : [],
        );
      const put = (index: number, state: 'starting' | 'running'): Change => {
        const task = plainTask(`t${index}`, `n${index}`, state, 'running');
        const networks = [{ networkId: 'front' as never, address: `10.0.0.${index + 1}` }];
        return { op: 'put', table: 'tasks', object: { ...task, serviceId: 'web' as never, networks } };
      };
      const declare = async (state: 'down' | 'ready'): Promise<void> => {
        const status = {
          ...store.view().nodes.get(host.nodeId)!.status,
          state,
          message: 'heartbeat failure',
        };
        await store.propose([{ op: 'patch', table: 'nodes', id: host.nodeId, fields: { status } }]);
        const isDown = () =>
          other.items.some((item) => item.kind === 'peer' && item.id === host.nodeId && item.isDown);
        await eventually(() => isDown() === (state === 'down'));
      };
      try {
        for (const follower of followers) follower.connect();
        await store.propose(step(store.view(), [1, 0, 0, 0]));
        await store.propose([put(0, 'running'), put(1, 'starting')]);
        await settled(store, followers);
        host.disconnect();
        const missing = end === 'a new leader gives its node up' ? unheard : awayAgents;
        missing.add(host.nodeId);
        await declare('down');
        await store.propose(stopped(store, 't0'));
        await delay(20 * roundMs);
        expect(endpoints()).to.deep.equal(['t0']);
        const isKeptForGateways = () => other.items.some(({ kind }) => kind === 'zoo/kept');
        await eventually(isKeptForGateways);
        missing.clear();
        if (end === 'its agent is given up' || end === 'a new leader gives its node up') {
          leader.checkGates();
          await eventually(() => endpoints().length === 0 && !isKeptForGateways());
          return;
        }
        if (end === 'the time is up') {
          leader.stop();
          leader = await lead();
          for (const follower of followers) follower.follow(leader);
          for (const follower of followers.slice(1)) follower.connect();
          expect(endpoints(), 'under a new leader').to.deep.equal(['t0']);
        }
        host.connect();
        await declare('ready');
        leader.checkGates();
        await delay(20 * roundMs);
        expect([endpoints(), told()]).to.deep.equal([['t0'], 'running']);
        if (end === 'the time is up') {
          time.nowMs += keptMsMax;
          leader.checkGates();
        } else {
          const { status } = plainTask('t1', 'n1', 'running', 'running');
          await store.propose([{ op: 'patch', table: 'tasks', id: 't1' as TaskId, fields: { status } }]);
        }
        await eventually(() => told() === 'shutdown');
        expect(endpoints()).to.deep.equal(end === 'the time is up' ? [] : ['t1']);
      } finally {
        leader.stop();
      }
    });

  it('gives every node a path to a routed service, and keeps the route and the task while a gateway uses them', async () => {
    const routes: ItemKind = { ...notes, audience: () => true, reaches: () => ['web' as never] };
    const { store, lead } = await newCluster(1_000, [routes]);
    const leader = await lead();
    const followers = nodes.map((id) => new Follower(leader, id as NodeId));
    const [host, far] = [followers[0]!, followers[4]!];
    const has = (key: string): boolean => far.items.some((item) => keyOf(item) === key);
    const told = () => host.items.find((item) => item.kind === 'task');
    try {
      for (const follower of followers) follower.connect();
      await store.propose(step(store.view(), [1, 0, 0, 0]));
      const networks = [{ networkId: 'back' as never, address: '10.0.0.1' }];
      const task = { ...plainTask('t0', 'n0', 'running', 'running'), serviceId: 'web' as never, networks };
      await store.propose([{ op: 'put', table: 'tasks', object: task }]);
      await eventually(() => has('network:back') && has('peer:n0'));
      far.reportBusy(['t0']);
      await store.propose(stopped(store, 't0'));
      await eventually(() =>
        far.items.some((item) => item.kind === 'balance' && item.endpoints.length === 0),
      );
      await delay(20 * roundMs);
      expect(told()).to.include({ desiredState: 'running' });
      far.reportBusy([]);
      await eventually(() => told()?.desiredState === 'shutdown');
      expect(told()?.leftGateway).to.deep.equal({ drainedMs: 0, isOnlyProxy: true });
      expect([has('network:back'), has('peer:n0')], 'while the task drains').to.deep.equal([true, true]);
      const next = { ...plainTask('t1', 'n0', 'ready', 'ready'), serviceId: 'web' as never, networks };
      const ended = (id: TaskId): Change => ({
        op: 'patch',
        table: 'tasks',
        id,
        fields: { status: { state: 'shutdown', atMs: 1, message: '' } },
      });
      await store.propose([{ op: 'put', table: 'tasks', object: next }, ended(task.id)]);
      await eventually(() =>
        far.items.some((item) => item.kind === 'balance' && item.inactive?.[0]?.taskId === 't1'),
      );
      expect(has('network:back'), 'until the next task runs').to.equal(true);
      await store.propose([ended(next.id)]);
      await eventually(() => !has('network:back'));
    } finally {
      leader.stop();
    }
  });

  describe('while the only task of a routed service is replaced', () => {
    let leader: Dispatcher;
    afterEach(() => leader.stop());

    /** The task's grace period is 2 minutes. */
    async function setUp(taskNode = 'n0', isRouted = (_id: string) => true) {
      const reaches: ItemKind['reaches'] = ({ id }) => (isRouted(id) ? ['web' as never] : []);
      const routes: ItemKind = { ...notes, audience: () => true, reaches };
      const { store, lead, time, awayAgents } = await newCluster(1_000, [routes], 3_000);
      leader = await lead();
      const followers = nodes.map((id) => new Follower(leader, id as NodeId));
      const far = followers[4]!;
      let isFarAway = false;
      const hasEndpoints = (count: number) => () =>
        followers.every(
          (each) =>
            (each === far && isFarAway) ||
            each.items.some((item) => item.kind === 'balance' && item.endpoints.length === count),
        );
      for (const follower of followers) follower.connect();
      await store.propose(step(store.view(), [1, 0, 0, 0]));
      const ofWeb = {
        serviceId: 'web' as never,
        revisionId: 'patient' as never,
        networks: [{ networkId: 'back' as never, address: '10.0.0.1' }],
      };
      const revision = {
        id: ofWeb.revisionId,
        serviceId: ofWeb.serviceId,
        serviceName: 'web',
        serviceLabels: {},
        taskTemplate: { ContainerSpec: { Image: 'web', StopGracePeriod: 120e9 } },
      };
      await store.propose([
        { op: 'put', table: 'revisions', object: revision },
        {
          op: 'put',
          table: 'tasks',
          object: { ...plainTask('t0', taskNode, 'running', 'running'), ...ofWeb },
        },
        { op: 'put', table: 'tasks', object: { ...plainTask('t1', 'n1', 'ready', 'ready'), ...ofWeb } },
      ]);
      await eventually(hasEndpoints(1));
      return {
        far,
        store,
        awayAgents,
        async replace() {
          await store.propose(stopped(store, 't0'));
          await eventually(hasEndpoints(0));
          await delay(20 * roundMs);
        },
        async loseFar(state: 'disconnected' | 'down') {
          if (!isFarAway) far.disconnect();
          isFarAway = true;
          const { status, description } = store.view().nodes.get(far.nodeId)!;
          const fields = {
            status: { ...status, state },
            description: { ...description, gateway: { ports: [443] } },
          };
          await store.propose([{ op: 'patch', table: 'nodes', id: far.nodeId, fields }]);
        },
        keepsRunningAfter(ms: number): boolean {
          time.nowMs += ms;
          leader.checkGates();
          return leader.isLeaving('t0' as TaskId);
        },
      };
    }

    it("gives a gateway's requests the whole grace period", async () => {
      const { far, replace, keepsRunningAfter } = await setUp();
      far.reportBusy(['t0']);
      await replace();
      expect([0, 119_999, 1].map(keepsRunningAfter)).to.deep.equal([true, true, false]);
    });

    it('waits for the requests of a gateway without its agent, until its node is down', async () => {
      const { far, replace, loseFar, keepsRunningAfter } = await setUp();
      far.reportBusy(['t0']);
      await replace();
      await loseFar('disconnected');
      expect(keepsRunningAfter(100_000)).to.equal(true);
      await loseFar('down');
      expect(keepsRunningAfter(0)).to.equal(false);
    });

    it('waits for a gateway that was disconnected before it could begin to hold requests', async () => {
      const { far, awayAgents, replace, loseFar, keepsRunningAfter } = await setUp();
      await loseFar('disconnected');
      await replace();
      expect(keepsRunningAfter(9_000)).to.equal(true);
      awayAgents.add(far.nodeId);
      await loseFar('down');
      expect(keepsRunningAfter(40_000), 'while its killed agent is expected back').to.equal(true);
      awayAgents.clear();
      expect(keepsRunningAfter(0)).to.equal(false);
    });

    it('waits for a disconnected gateway that has yet to learn that the route is gone', async () => {
      let routed = 't0';
      const { replace, loseFar, keepsRunningAfter } = await setUp('n0', (id) => id === routed);
      await loseFar('disconnected');
      routed = '';
      await replace();
      expect([9_000, 9_000, 60_000, 9_000].map(keepsRunningAfter).join()).to.match(/^true,true,.*false$/);
    });

    it("does not hold a failover up for the agent of the task's own node", async () => {
      const { far, store, awayAgents, replace, loseFar, keepsRunningAfter } = await setUp(nodes[4]);
      awayAgents.add(far.nodeId);
      await loseFar('disconnected');
      await replace();
      expect(keepsRunningAfter(9_000)).to.equal(true);
      const [from, to] = [far.nodeId, 'n1' as NodeId].map((id) => ({ id, hostname: id }));
      const row = { id: 'copy', volumes: ['rows'], from: from!, to: to! };
      await store.propose([promotions.put({ ...row, cause: 'failover', state: 'running' })]);
      expect(keepsRunningAfter(9_000)).to.equal(false);
    });
  });

  it('reaches every queued node, even if nothing else changes', async () => {
    const { store, lead } = await newCluster(1_000);
    const ids = Array.from({ length: 800 }, (_, index) => `many${index}`);
    const tasks = ids.map((id) => plainTask(`of-${id}`, id, 'assigned', 'ready'));
    await store.propose(tasks.map((object) => ({ op: 'put', table: 'tasks', object })));
    const leader = await lead();
    const followers = ids.map((id) => new Follower(leader, id as NodeId));
    const untold = (): Follower[] =>
      followers.filter(
        ({ items }) => !items.some((item) => item.kind === 'task' && item.desiredState === 'running'),
      );
    try {
      for (const follower of followers) follower.connect();
      expect(untold()).to.have.length(ids.length);
      await store.propose(
        tasks.map(({ id }) => ({ op: 'patch', table: 'tasks', id, fields: { desiredState: 'running' } })),
      );
      const deadline = performance.now() + settleMsMax;
      while (untold().length > 0 && performance.now() < deadline) await delay(20);
      expect(untold()).to.have.length(0);
    } finally {
      leader.stop();
    }
  });
});

function stopped(store: MemoryStore, id: string): Change[] {
  const task = store.view().tasks.get(id as TaskId);
  if (task === undefined) return [];
  return [{ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'shutdown' } }];
}
