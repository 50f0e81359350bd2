/** The labels that protect a site or its data. An update cannot drop one by leaving it out, and going back keeps it. */
import type { ServiceSpec } from '../docker-spec.js';
import type { Label } from './label.js';
import { serviceLabels, settingsOf } from './settings.js';

export interface Guard {
  label: Label;
  /** The value that ends the protection on purpose. */
  off: string;
  protects: 'sites' | 'volumes';
  /** What the service would lose, as in "its password". */
  title: string;
  /** The labels that go with it, itself included. */
  group: readonly Label[];
  isOn(spec: ServiceSpec): boolean;
}

const { http, backup, standby } = serviceLabels;

export const guards: readonly Guard[] = [
  {
    label: http.auth,
    off: 'off',
    protects: 'sites',
    title: 'its password',
    group: [http.auth],
    isOn: (spec) => settingsOf(spec).http.auth !== undefined,
  },
  {
    label: http.login,
    off: 'off',
    protects: 'sites',
    title: 'its login',
    group: [http.login],
    isOn: (spec) => settingsOf(spec).http.login !== undefined,
  },
  {
    label: http.allow,
    off: 'off',
    protects: 'sites',
    title: 'its allow list',
    group: [http.allow],
    isOn: (spec) => settingsOf(spec).http.allow !== undefined,
  },
  {
    label: backup.schedule,
    off: 'off',
    protects: 'volumes',
    title: 'its backups',
    group: Object.values(backup),
    isOn: (spec) => settingsOf(spec).backup.schedule !== undefined,
  },
  {
    label: standby.intervalMs,
    off: 'off',
    protects: 'volumes',
    title: 'its standby',
    group: Object.values(standby),
    isOn: (spec) => settingsOf(spec).standby.intervalMs !== undefined,
  },
  {
    label: standby.failover,
    off: 'manual',
    protects: 'volumes',
    title: 'its automatic failover',
    group: [standby.failover],
    isOn: (spec) => settingsOf(spec).standby.failover === 'auto',
  },
];

/** The sites or named volumes of `spec` that the guard would protect. */
export function guardedBy({ protects }: Guard, spec: ServiceSpec): string[] {
  return protects === 'sites'
    ? (settingsOf(spec).http.sites ?? []).map(({ host, path }) => host + path)
    : (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Type, Source }) =>
        Type === 'volume' && Source ? Source : [],
      );
}

/** Returns the guards that are on in `before`, and that `after` leaves out although it still has something to protect. */
export function droppedGuards(before: ServiceSpec, after: ServiceSpec): Guard[] {
  const hasStandby = settingsOf(after).standby.intervalMs !== undefined;
  return guards.filter(
    (guard) =>
      guard.isOn(before) &&
      !guard.label.isSetOn(after) &&
      guardedBy(guard, after).length > 0 &&
      (guard.label !== standby.failover || hasStandby),
  );
}

/** Returns `earlier` with the guards that `current` has. */
export function withGuardsOf(current: ServiceSpec, earlier: ServiceSpec): ServiceSpec {
  const kept = guards.filter((guard) => guard.isOn(current) && guardedBy(guard, earlier).length > 0);
  if (kept.length === 0) return earlier;
  const Labels = { ...earlier.Labels };
  for (const { name, textIn } of kept.flatMap(({ group }) => group)) {
    const text = textIn(current);
    if (text === undefined) delete Labels[name];
    else Labels[name] = text;
  }
  return { ...earlier, Labels };
}

/** True if the service's sites have a password, a login or an allow list, even an invalid one. */
export const hasSiteGuard = (spec: Pick<ServiceSpec, 'Labels'>): boolean =>
  [http.auth, http.login, http.allow].some(({ textIn }) => !/^\s*off\s*$/i.test(textIn(spec) ?? 'off'));
