/** Checks of canary and blue-green rollouts. */
import type { ClusterFacts } from '../facts.js';
import { aboutService, problem, type Identified } from './finding.js';

export function waitingRollouts({ services }: ClusterFacts): Identified[] {
  return services.flatMap(({ name, health }) => {
    if (health?.rolloutWait === undefined) return [];
    const { awaits, figures } = health.rolloutWait;
    const promote = `enxame rollout promote ${name}   # accept the new version`;
    const abort = `enxame rollout abort ${name}   # return to the old version`;
    const found =
      awaits === 'promotion'
        ? problem(`The update of service ${name} is waiting for you to promote it.`, promote, abort)
        : problem(
            `The update of service ${name} is waiting: the new version has errors or hangs, and there is no verdict on it yet.`,
            `enxame logs ${name} --tail 20`,
            abort,
            promote,
          );
    return aboutService('rollout', name, { ...found, details: [figures] });
  });
}
