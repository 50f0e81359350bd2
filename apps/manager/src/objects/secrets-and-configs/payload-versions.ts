/**
 * Versions of a stack's secrets and configs. New content is a new object that takes over the name, so running tasks and
 * earlier specs keep the content they had. The old object is renamed to `NAME@ID`, which no user can choose. Pure.
 */
import type { Change, ClusterView, Config, PayloadSpec, Secret } from '#libs/model';
import { stackLabel } from '../../api/routing/index.js';

export type Payload = Readonly<Secret | Config>;
export type PayloadTable = 'secrets' | 'configs';

export function isOldVersion({ spec }: Payload): boolean {
  return spec.Name.includes('@');
}

/** A spec without data leaves the content as it is: clients cannot read a secret to send it back. */
export function changesContent(before: PayloadSpec, sent: Pick<PayloadSpec, 'Data' | 'Templating'>): boolean {
  if (!sent.Data) return false;
  return sent.Data !== before.Data || (sent.Templating?.Name ?? '') !== (before.Templating?.Name ?? '');
}

export function isNewVersion(before: Payload, sent: PayloadSpec): boolean {
  const stack = before.spec.Labels?.[stackLabel];
  return (
    Boolean(stack) &&
    sent.Labels?.[stackLabel] === stack &&
    sent.Name === before.spec.Name &&
    !isOldVersion(before) &&
    changesContent(before.spec, sent)
  );
}

export const specPatch = (table: PayloadTable, { id, version }: Payload, spec: PayloadSpec): Change =>
  ({ op: 'patch', table, id, ifVersion: version, fields: { spec } }) as Change;

/** An old version with the same content gets the name back, so services that were rolled back to it do not restart. */
export function newVersionChanges(
  view: ClusterView,
  table: PayloadTable,
  current: Payload,
  next: { id: string; spec: PayloadSpec },
): Change[] {
  const prefix = `${current.spec.Name}@`;
  const same = [...view[table].all()].find(
    ({ spec }) =>
      spec.Name.startsWith(prefix) &&
      spec.Labels?.[stackLabel] === next.spec.Labels?.[stackLabel] &&
      !changesContent(spec, next.spec),
  );
  return [
    specPatch(table, current, { ...current.spec, Name: `${prefix}${current.id}` }),
    same === undefined ? ({ op: 'put', table, object: next } as Change) : specPatch(table, same, next.spec),
  ];
}
