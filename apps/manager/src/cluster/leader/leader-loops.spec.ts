import { eventually } from '#libs/concurrency/testing';
import {
  EnxameError,
  type Change,
  type ClusterStore,
  type ServiceId,
  type StoreEvent,
  type TaskId,
} from '#libs/model';
import { expect } from 'chai';
import { LeaderLoops } from './leader-loops.js';
import type { Planner } from './loops.js';
import { World } from './testing/world.js';
import { concernsLoops } from './relevant-events.js';

/** A store backed by a simulated world, whose writes can be made to fail. */
class WorldStore implements ClusterStore {
  readonly world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
  readonly #listeners = new Set<(event: StoreEvent) => void>();
  failNext: EnxameError | undefined;
  proposals = 0;

  view() {
    return this.world.view;
  }

  async propose(changes: Change[]): Promise<{ index: number }> {
    await new Promise((resolve) => setImmediate(resolve));
    this.proposals++;
    const failure = this.failNext;
    this.failNext = undefined;
    if (failure !== undefined) throw failure;
    this.world.commit(changes);
    this.tell();
    return { index: this.world.view.index };
  }

  tell(): void {
    const event: StoreEvent = {
      index: this.world.view.index,
      atMs: 0,
      changes: [{ table: 'services', id: 'web' as ServiceId }],
    };
    for (const listener of this.#listeners) listener(event);
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

const clock = { nowMs: () => Date.now() };

async function start(store: WorldStore, loops?: readonly Planner[]) {
  const errors: string[] = [];
  const runner = new LeaderLoops({
    store,
    clock,
    newId: store.world.newId,
    log: (_level, message) => errors.push(message),
    ...(loops === undefined ? {} : { loops }),
  });
  await runner.start(1, new AbortController().signal);
  return { runner, errors };
}

/** Creates a service without letting the world's own loops act on it. */
function declare(store: WorldStore): void {
  const { world } = store;
  world.loseRest = () => 0;
  try {
    world.createService({ Name: 'web', TaskTemplate: {}, Mode: { Replicated: { Replicas: 3 } } });
  } catch {
    // Expected: the world throws when all of its loops' plans are lost.
  }
}

describe('the runner of the leader loops', () => {
  it("assigns a new service's tasks to nodes in one log entry", async () => {
    const store = new WorldStore();
    store.world.addNode('n1');
    declare(store);
    const { runner, errors } = await start(store);
    await eventually(() => [...store.view().tasks.all()].length === 3);
    const tasks = [...store.view().tasks.all()];
    expect(tasks.map(({ nodeId, status }) => [nodeId, status.state])).to.deep.equal([
      ['n1', 'assigned'],
      ['n1', 'assigned'],
      ['n1', 'assigned'],
    ]);
    expect(store.proposals).to.equal(1);
    await runner.stop();
    expect(errors).to.deep.equal([]);
  });

  it('replans at once after a stale view, and later when there is no quorum', async () => {
    for (const code of ['version-mismatch', 'unavailable'] as const) {
      const store = new WorldStore();
      store.world.addNode('n1');
      declare(store);
      store.failNext = new EnxameError(code, code);
      const { runner, errors } = await start(store);
      await eventually(() => [...store.view().tasks.all()].length === 3);
      await runner.stop();
      expect(errors.length).to.equal(code === 'unavailable' ? 1 : 0);
    }
  });

  it('does nothing once it has stopped', async () => {
    const store = new WorldStore();
    const { runner } = await start(store);
    await runner.stop();
    store.world.addNode('n1');
    declare(store);
    store.tell();
    runner.reconciler.kick('test');
    await new Promise((resolve) => setImmediate(resolve));
    expect(store.proposals).to.equal(0);
  });

  it('keeps running the other loops when one fails, logs that once, and retries', async () => {
    const store = new WorldStore();
    let tries = 0;
    let planned = 0;
    const { runner, errors } = await start(store, [
      {
        name: 'broken loop',
        plan: () => {
          tries++;
          throw new Error('no');
        },
      },
      {
        name: 'other loop',
        plan: () => {
          planned++;
          return { changes: [] };
        },
      },
    ]);
    await eventually(() => tries >= 3);
    await runner.stop();
    expect(planned).to.be.at.least(3);
    expect(errors).to.deep.equal(['the broken loop failed to plan its changes']);
  });

  it('wakes at the time a loop asks for', async () => {
    const store = new WorldStore();
    let passes = 0;
    const { runner } = await start(store, [
      {
        name: 'sleeper',
        plan: ({ nowMs }) => ({
          changes: [],
          wakes: new Map(passes++ === 0 ? [['web' as ServiceId, nowMs + 20]] : []),
        }),
      },
    ]);
    // A timer that fires a millisecond early by the clock is followed by a third pass.
    await eventually(() => passes >= 2);
    await runner.stop();
  });

  it('ignores the intermediate state changes of tasks', () => {
    const world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
    world.addNode('n1');
    world.createService({ Name: 'web', TaskTemplate: {}, Mode: { Replicated: { Replicas: 1 } } });
    const [before] = world.view.tasks.all();
    if (before === undefined) throw new Error('no task');
    const told = (['accepted', 'preparing', 'ready', 'starting', 'running', 'failed'] as const).filter(
      (state) => {
        const after = { ...before, status: { ...before.status, state } };
        return concernsLoops(
          {
            index: 1,
            atMs: 0,
            changes: [{ table: 'tasks', id: before.id as TaskId, before, after }],
          },
          world.view,
        );
      },
    );
    expect(told).to.deep.equal(['ready', 'running', 'failed']);
  });
});
