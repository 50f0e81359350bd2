/** Stores a deployment's progress, so that the Raft log grows with the steps that have changed. Pure. */
import { managersWithout, type Change, type ClusterView } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { deployments, type Deployment, type NewDeployment } from './deployment-table.js';

/** Up to this many steps are written whole, because a cluster that has patched single items cannot be downgraded. */
const wholeStepsMax = 20;

export function progressPatch(
  view: ClusterView,
  before: Readonly<Deployment>,
  fields: Partial<Omit<NewDeployment, 'id'>>,
): Change {
  const { steps = [], ...others } = fields;
  if (steps.length <= wholeStepsMax || managersWithout(view, 'item-patches').length > 0)
    return deployments.patch(before, fields);
  const changed = [...steps.entries()].filter(([at, step]) => !isDeepStrictEqual(step, before.steps[at]));
  return Object.assign(deployments.patch(before, others), { items: { steps: Object.fromEntries(changed) } });
}
