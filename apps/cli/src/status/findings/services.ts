/** Checks of services. */
import type { ClusterFacts, ServiceFacts } from '../facts.js';
import { because, problem, type Found } from './finding.js';

export function serviceStates({ services }: ClusterFacts): Found[] {
  return services.flatMap(stateOf);
}

function stateOf({ name, running, wanted, updateState, updateMessage }: ServiceFacts): Found[] {
  const tasks = `docker service ps --no-trunc ${name}`;
  if (updateState === 'paused' || updateState === 'rollback_paused') {
    return [
      problem(
        `The update of service ${name} is paused${because(updateMessage)}`,
        tasks,
        `docker service rollback ${name}`,
      ),
    ];
  }
  if (running >= wanted || updateState === 'updating' || updateState === 'rollback_started') return [];
  return [problem(`Service ${name} has ${running}/${wanted} replicas running.`, tasks)];
}
