/** Simulates one canary rollout with the default settings under random traffic, second by second. */
import type { ServiceSpec } from '#libs/model';
import { SeededRandom } from '#libs/sim';
import { reportRequests } from './rollout-actions.js';
import { World } from './world.js';

export interface TrialTraffic {
  requestsPerSecond: number;
  /** The chance that a request fails. */
  errors: { old: number; new: number };
}

/**
 * Returns the step, from 1, in which the new version was rolled back, or undefined if its rollout completed. Returns
 * 'waiting' if it is undecided after ten minutes.
 */
export function runCanary(
  seed: number,
  { requestsPerSecond, errors }: TrialTraffic,
): number | 'waiting' | undefined {
  const random = new SeededRandom(seed);
  const world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 100, lifeMs: () => 0 });
  // Limiting the passes skips the world's cross-check, which would plan each pass twice.
  world.tasksPerPassMax = 1_000;
  world.addNode('n1');
  const specOf = (Image: string): ServiceSpec => ({
    Name: 'web',
    Labels: { 'enxame.rollout': 'canary' },
    TaskTemplate: { ContainerSpec: { Image } },
  });
  const id = world.createService(specOf('demo:1'));
  world.runFor(1_000);
  world.updateService(id, specOf('demo:2'));
  for (let second = 1, step = 0; second <= 600; second++) {
    const { rollout, traffic, updateStatus } = world.service(id);
    if (rollout === undefined) return updateStatus?.state === 'completed' ? undefined : step + 1;
    step = rollout.step;
    const sides = { old: { requests: 0, errors: 0 }, new: { requests: 0, errors: 0 } };
    const due = Math.floor(second * requestsPerSecond) - Math.floor((second - 1) * requestsPerSecond);
    for (let request = 0; request < due; request++) {
      const side = random.below(100) < traffic!.percent ? 'new' : 'old';
      sides[side].requests++;
      if (random.chance(errors[side])) sides[side].errors++;
    }
    if (due > 0) reportRequests(world, id, sides);
    world.runFor(1_000);
  }
  return 'waiting';
}
