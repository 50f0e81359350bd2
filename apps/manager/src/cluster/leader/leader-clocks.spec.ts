import type { ServiceId, ServiceSpec } from '#libs/model';
import { latestRollout } from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/access.js';
import { planRestore, rollbackTarget } from '../../objects/services/service-changes.js';
import { withImage } from './testing/drawn-services.js';
import { World } from './testing/world.js';

const dayMs = 86_400_000;
const id = 'web' as ServiceId;

function worldWith(fields: Partial<ServiceSpec>): World {
  const world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
  world.addNode('n1');
  world.createService({ Name: id, TaskTemplate: { ContainerSpec: { Image: 'demo:1' } }, ...fields });
  world.runFor(10_000);
  return world;
}

const update = (world: World, image: string): void =>
  world.updateService(id, withImage(world.service(id).spec, image));

const restartingAfter = (seconds: number): World =>
  worldWith({
    TaskTemplate: { ContainerSpec: { Image: 'demo:1' }, RestartPolicy: { Delay: seconds * 1e9 } },
  });

/** Each begins a wait, and returns the world and a test for the end of the wait. */
const waits: Record<string, (seconds: number) => [World, () => boolean]> = {
  'a restart delay': (seconds) => {
    const world = restartingAfter(seconds);
    world.failTask(world.view.tasksOfService(id)[0]!);
    return [world, () => world.view.tasksOfService(id).some(({ status }) => status.state === 'running')];
  },
  'the restart delay of a task that never started': (seconds) => {
    const world = restartingAfter(seconds);
    world.removeService(id);
    world.runFor(1_000);
    const TaskTemplate = { ContainerSpec: { Image: 'demo:bad' }, RestartPolicy: { Delay: seconds * 1e9 } };
    world.createService({ Name: id, TaskTemplate });
    world.runFor(0);
    return [world, () => world.view.tasksOfService(id).length > 1];
  },
  'a canary step': (seconds) => {
    const world = worldWith({
      Labels: { 'enxame.rollout': 'canary', 'enxame.rollout.step-time': `${seconds}s` },
    });
    update(world, 'demo:2');
    world.runFor(0);
    return [world, () => world.service(id).rollout?.step !== 0];
  },
};

/** Returns the real seconds until `isOver`. A new leader takes over at each of the given seconds, with its skew. */
function secondsUntil(world: World, isOver: () => boolean, skewsMs: Record<number, number>): number {
  for (let second = 0; second < 2_000; second++) {
    if (skewsMs[second] !== undefined) world.changeLeader(0, skewsMs[second]);
    world.runFor(0);
    if (isOver()) return second;
    world.runFor(1_000);
  }
  return Infinity;
}

describe('a new leader with another clock', () => {
  for (const [name, begin] of Object.entries(waits)) {
    it(`keeps the length of ${name} if the leader does not change`, () => {
      expect(secondsUntil(...begin(100), {})).to.equal(100);
    });

    for (const skewMs of [dayMs, 15_000, 0, -15_000, -dayMs])
      it(`repeats only the unsaved part of ${name}, at ${skewMs} ms`, () => {
        expect(secondsUntil(...begin(100), { 10: skewMs })).to.equal(110);
        expect(secondsUntil(...begin(100), { 70: skewMs })).to.equal(110);
      });

    it(`finishes ${name} even if it is longer than any leader's term`, () => {
      const terms = Array.from({ length: 20 }, (_, at) => [100 * (at + 1), at % 2 ? dayMs : -dayMs]);
      expect(secondsUntil(...begin(600), Object.fromEntries(terms))).to.equal(660);
    });
  }

  const withDeadline = (labels = {}): World =>
    worldWith({ Labels: { 'enxame.rollout.deadline': '60s', ...labels } });
  const hasEnded = (world: World, rolloutId: string) => (): boolean => {
    const latest = latestRollout(world.service(id));
    return latest.id !== rolloutId || latest.state !== 'running';
  };
  const stopNode = (world: World): void => {
    for (const node of world.view.nodes.all()) world.agents.disconnect(world.view, node.id);
  };

  for (const labels of [{}, { 'enxame.rollout': 'canary' }])
    for (const skewMs of [dayMs, -15_000, -dayMs])
      it(`restarts a rollout's deadline, with a clock offset of ${skewMs} ms and labels ${JSON.stringify(labels)}`, () => {
        const world = withDeadline(labels);
        stopNode(world);
        update(world, 'demo:2');
        const isOver = hasEnded(world, latestRollout(world.service(id)).id);
        expect(secondsUntil(world, isOver, { 10: skewMs })).to.equal(70);
      });

  for (const skewMs of [dayMs, -dayMs])
    it(`ignores the clock of the manager that accepted a rollback, at ${skewMs} ms`, () => {
      const world = withDeadline();
      update(world, 'demo:2');
      world.runFor(20_000);
      stopNode(world);
      const [{ view, newId }, service] = [world, world.service(id)];
      const context = { view, newId, nowMs: world.nowMs + skewMs, access: rootAccess() };
      const { changes, rolloutId } = planRestore(context, service, rollbackTarget(view, service));
      world.commit(changes, context.nowMs);
      world.settle();
      expect(secondsUntil(world, hasEnded(world, rolloutId!), {})).to.equal(60);
    });
});
