/** Warns if a published port gets a new target while a node cannot give each task its own. Pure. */
import type { Objections, RuleInput } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { targetsOf } from '../../../cluster/sessions/served-ports.js';

export function* movedTargetRule({ view, spec, before }: RuleInput): Objections {
  // If the tasks stay, all nodes keep the earlier target until the new one is served.
  if (before === undefined || isDeepStrictEqual(before.spec.TaskTemplate, spec.TaskTemplate)) return;
  const earlier = targetsOf(before.spec);
  const moved = [...targetsOf(spec)].find(([key, target]) => (earlier.get(key) ?? target) !== target);
  const older =
    moved && [...view.nodes.all()].find(({ description }) => !description.features?.includes('task-ports'));
  if (moved === undefined || older === undefined) return;
  yield `node ${older.description.hostname} will send connections for port ${moved[0]} to the new target ${moved[1]} of old tasks too, until they are replaced. To avoid that, run "enxame upgrade" first`;
}
