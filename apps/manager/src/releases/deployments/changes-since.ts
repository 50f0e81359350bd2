/** A deployment's record never changes, so this says where the stack no longer is what the record shows. Pure. */
import { type ClusterView } from '#libs/model';
import { historyOf, type Deployment } from './deployment-table.js';
import { doubtAbout, replicasOf } from './final-verdict.js';
import { isSameSpec, runsOnce } from './stack-content.js';

/** Empty unless the deployment is the stack's latest, and has succeeded. */
export function changesSince(view: ClusterView, row: Readonly<Deployment>): string[] {
  if (row.state !== 'succeeded' || historyOf(view, row.stack).at(-1)?.number !== row.number) return [];
  return row.content.services.flatMap(({ spec }) => {
    const { Name: name } = spec;
    if (runsOnce(view, spec) || !row.steps.some((step) => step.kind === 'service' && step.name === name))
      return [];
    const live = view.serviceByName(name);
    if (live === undefined) return `Service ${name} has been removed.`;
    const { running, wanted } = replicasOf(view, live);
    return [
      ...(isSameSpec(view, live.spec, spec) ? [] : [`Service ${name} has been changed by other means.`]),
      ...(doubtAbout(view, live, Infinity) === undefined
        ? []
        : [`Service ${name} now has ${running}/${wanted} running. See "enxame why ${name}".`]),
    ];
  });
}
