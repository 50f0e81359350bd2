/**
 * Tells the nodes which DNS names each stack declares, so that a task never reaches another stack's `db` because its
 * own is not created yet, or is on another network.
 */
import {
  settingsOf,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type StackNamesItem,
} from '#libs/model';
import type { ItemKind } from '../../cluster/sessions/index.js';
import { deployments, historyOf, isOpen, type Deployment } from './deployment-table.js';

const stackOf = (service: Readonly<Service> | undefined): string | undefined =>
  service?.spec.Labels?.[stackLabel];

function namesOf(spec: ServiceSpec): string[] {
  const { Networks = spec.Networks ?? [], ContainerSpec } = spec.TaskTemplate;
  return [
    ...Networks.flatMap(({ Aliases = [] }) => Aliases),
    ...(settingsOf(spec).compose.aliases ?? []),
    ...(ContainerSpec?.Hostname ? [ContainerSpec.Hostname] : []),
  ];
}

function declaredNames(view: ClusterView, stack: string): string[] {
  const services = [...view.services.all()].filter((service) => stackOf(service) === stack);
  const latest = historyOf(view, stack).at(-1);
  // A finished deployment no longer counts if the stack has been removed since.
  const counts =
    latest && (isOpen(latest) || services.some(({ createdAtMs }) => createdAtMs <= latest.updatedAtMs));
  const names = [...services, ...(counts ? latest.content.services : [])].flatMap(({ spec }) =>
    namesOf(spec),
  );
  return [...new Set(names.map((name) => name.toLowerCase()))].sort();
}

export const stackNames: ItemKind = {
  kind: 'stack-names/names',
  ids: (view) =>
    new Set([
      ...[...view.services.all()].flatMap((service) => stackOf(service) ?? []),
      ...[...deployments.rows(view).all()].filter(isOpen).map(({ stack }) => stack),
    ]),
  build(view, id): StackNamesItem | undefined {
    const names = declaredNames(view, id);
    return names.length === 0 ? undefined : { kind: 'stack-names/names', id, names };
  },
  onChange(change, _view, rebuild) {
    if (change.table === 'services' && change.before?.spec !== change.after?.spec)
      for (const stack of [stackOf(change.before), stackOf(change.after)]) if (stack) rebuild(stack);
    if (change.table !== deployments.name) return;
    const [before, after] = [change.before, change.after] as (Readonly<Deployment> | undefined)[];
    if (before?.state !== after?.state) rebuild((after ?? before)!.stack);
  },
  audience: ({ description }) => description.features?.includes('stack-names') === true,
};
