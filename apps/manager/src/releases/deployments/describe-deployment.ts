/** Describes deployments for the cluster's event history. Pure. */
import type { RowChange } from '#libs/model';
import type { EventRecord } from '../../problems/events/event-record.js';
import type { Deployment } from './deployment-table.js';

type Described = Omit<EventRecord, 'id' | 'atMs'> & {
  alert?: { key: string; commands: string[]; resolvesSinceMs?: number };
};

function titleOf({ stack, number, restores }: Readonly<Deployment>): string {
  return `Deployment ${number} of ${stack}${restores === undefined ? '' : `, an undo to deployment ${restores},`}`;
}

const because = (reason: string | undefined): string => (reason ? `: ${reason.replace(/\.$/, '')}.` : '.');

export function failureOf(row: Readonly<Deployment>): string {
  return `${titleOf(row)} failed${because(row.reason)}`;
}

export function describeDeployment({ before, after: row }: RowChange<Deployment>): Described[] {
  if (row === undefined || row.kind === 'existing' || row.state === before?.state) return [];
  if (before !== undefined && row.state === 'running') return [];
  const { stack, state, author, message, reason, undoneBy, causedBy, notUp } = row;
  const endings = {
    running:
      causedBy === undefined ? `was started by ${author}${because(message)}` : 'was started automatically.',
    waiting: 'waits for promotion.',
    succeeded: ['succeeded.', ...(notUp ?? [])].join(' '),
    failed: `failed${because(reason)}`,
    cancelled: `was ${reason}.`,
    replaced: `was replaced${because(reason)}`,
  };
  const isBad = state === 'failed' || notUp !== undefined;
  // Alert only for a failure that is being undone, and resolve the alert when the undo succeeds. A failure that remains
  // is reported as a problem, which has its own alert.
  const alert = { key: `failed-deployment/stack/${stack}`, commands: [`enxame stack history ${stack}`] };
  return [
    {
      kind: 'deployment',
      name: stack,
      stack,
      level: isBad ? 'problem' : 'info',
      message: `${titleOf(row)} ${endings[state]}${undoneBy === undefined ? '' : ' It is being undone.'}`,
      ...(undoneBy !== undefined && { alert }),
      ...(causedBy !== undefined &&
        !isBad &&
        state === 'succeeded' && { alert: { ...alert, resolvesSinceMs: row.createdAtMs } }),
    },
  ];
}
