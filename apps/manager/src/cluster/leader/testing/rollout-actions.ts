/** Simulates the actions of gateways and users on a rollout. */
import { emptyHistogram, type RevisionTraffic, type ServiceId } from '#libs/model';
import { countRequests } from '#libs/orchestrator';
import { promotion } from '../../../releases/rollouts/rollout-commands.js';
import type { World } from './world.js';

export type Requests = Omit<RevisionTraffic, 'latency'>;

/**
 * Reports requests that were all answered quickly. Does nothing for a service without a canary or blue-green rollout.
 */
export function reportRequests(world: World, id: ServiceId, sides: { old: Requests; new: Requests }): void {
  const service = world.service(id);
  const traffic = (side: Requests): RevisionTraffic => {
    const latency = emptyHistogram();
    latency.counts[0] = side.requests;
    return { ...side, latency };
  };
  const report = {
    [service.previousRevisionId!]: traffic(sides.old),
    [service.revisionId]: traffic(sides.new),
  };
  world.commit(countRequests(world.view, service, [report]));
  world.settle();
}

export function promote(world: World, id: ServiceId): void {
  world.commit([promotion(world.service(id), 'root')]);
  world.settle();
}
