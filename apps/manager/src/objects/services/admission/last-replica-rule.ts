/** Warns of a rollback that must stop the only replica that runs, because the others have no node. Pure. */
import { isWanted, shownTaskSpec, type RuleInput } from '#libs/model';
import { inheritsStartFirst, isUnplaceable } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';

export function* lastReplicaRule({ view, spec, before, isRollback }: RuleInput): Generator<string> {
  if (!isRollback || before === undefined) return;
  if (isDeepStrictEqual(shownTaskSpec(spec.TaskTemplate), shownTaskSpec(before.spec.TaskTemplate))) return;
  const startsFirst = spec.RollbackConfig?.Order === 'start-first' || inheritsStartFirst(view, before, spec);
  if (startsFirst && spec.TaskTemplate.Placement?.MaxReplicas !== 1) return;
  const tasks = view
    .tasksOfService(before.id)
    .filter((task) => isWanted(task) && view.nodes.get(task.nodeId ?? '')?.status.state !== 'down');
  const [last, ...more] = tasks.filter((task) => !isUnplaceable(task));
  const isAlone = last?.status.state === 'running' && more.length === 0;
  if (isAlone && last.revisionId === before.revisionId && tasks.some(({ slot }) => slot !== last.slot))
    yield `${spec.Name} is down while its only running task is replaced, because its other replicas have no node`;
}
