/** What users must know after an undo has set a stack's data back, until a deployment succeeds on it. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { whyRestoreIsLost } from '../../data/standbys/lost-restores.js';
import { historyOf, type Deployment } from './deployment-table.js';

/** The undo that restored the data, unless a deployment has succeeded since and so proven its versions on that data. */
function restoringUndo(view: ClusterView, stack: string): Readonly<Deployment> | undefined {
  const last = historyOf(view, stack).findLast(
    ({ state, data }) => state === 'succeeded' || (data?.action === 'restore' && data.state === 'done'),
  );
  return last === undefined || last.state === 'succeeded' || whyRestoreIsLost(view, last) ? undefined : last;
}

const doubtAbout = ({ stack, restores }: Readonly<Deployment>): string =>
  `data of stack ${stack} is back at deployment ${restores}, so a newer version may not fit it`;

/** For a service that is about to return to another version by itself, which runs no migration. */
export function restoredDataWarnings(view: ClusterView, { spec }: Readonly<Service>): string[] {
  const undo = restoringUndo(view, spec.Labels?.[stackLabel] ?? '');
  return undo ? [`the ${doubtAbout(undo)}. Deploy that version again instead, so that its jobs run`] : [];
}

/** The ways out of an undo that has failed on restored data, also if an earlier try restored it. */
export function restoredDataAdvice(view: ClusterView, row: Readonly<Deployment>): string[] {
  const undo = row.kind === 'undo' && row.state === 'failed' ? restoringUndo(view, row.stack) : undefined;
  if (undo === undefined || undo.number > row.number) return [];
  const kept = undo.data!.volumes.flatMap(({ replaced }) => replaced?.name ?? []);
  return [
    `The ${doubtAbout(undo)}. To return to that version, deploy it again, so that its jobs run.`,
    ...(kept.length > 0 ? [`To return to the replaced data, export and import ${kept.join(', ')}.`] : []),
  ];
}
