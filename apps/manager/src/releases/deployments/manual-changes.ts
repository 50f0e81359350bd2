/** Keeps the labels and replica counts that were set by hand through an automatic undo, which nobody reviews. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import { serviceLabels, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { withImage, withNewFields } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { lastRelease, pinnedSpecOf, servicesIn, type Deployment } from './deployment-table.js';
import { changedFields, fingerprintOf } from './stack-content.js';

/** The service's labels that mean nothing to the cluster. */
export const plainLabelsOf = ({ Labels = {} }: ServiceSpec): [string, string][] =>
  Object.entries(Labels).filter(([name]) => !/^(enxame|traefik|swarm|com\.docker)\./i.test(name));

/** True if the service had this fingerprint until its last update, which changed only plain labels. */
export function isOnlyRelabelled(
  { spec, previousSpec }: Readonly<Service>,
  fingerprint: string | undefined,
): boolean {
  const bare = (each: ServiceSpec): string => {
    const Labels = { ...each.Labels };
    for (const [name] of plainLabelsOf(each)) delete Labels[name];
    return fingerprintOf({ ...each, Labels });
  };
  return (
    previousSpec !== undefined &&
    fingerprintOf(previousSpec) === fingerprint &&
    bare(spec) === bare(previousSpec)
  );
}

/** Adds the labels and the replica count that were set by hand, which are the values that no deployment has. */
export function withManualChanges(
  view: ClusterView,
  restored: ServiceSpec,
  history: readonly Readonly<Deployment>[],
): ServiceSpec {
  const live = view.serviceByName(restored.Name)?.spec;
  if (live === undefined || replicasMaxOf(live) === 0 || replicasMaxOf(restored) === 0) return restored;
  const deployed = history.flatMap(({ content }) => servicesIn(content).get(live.Name) ?? []);
  const labels = plainLabelsOf(live).filter(([name, value]) =>
    deployed.every(({ spec }) => spec.Labels?.[name] !== value),
  );
  const spec = { ...restored, Labels: { ...restored.Labels, ...Object.fromEntries(labels) } };
  if (serviceLabels.scale.range.isSetOn(live) || !restored.Mode?.Replicated) return spec;
  const results = deployed.map((each) => withNewFields(each.spec, live, spec));
  return results.find((each) => isDeepStrictEqual(each, spec)) ?? results.at(-1) ?? spec;
}

/** The service's spec in a deployment, with each way to name its image. */
function specsIn({ content }: Readonly<Deployment>, name: string): ServiceSpec[] {
  const service = servicesIn(content).get(name);
  if (service === undefined) return [];
  return [
    service.spec,
    pinnedSpecOf(service),
    ...(service.image ? [withImage(service.spec, service.image)] : []),
  ];
}

/** True if something that the deployment has changed in the service's tasks has its value from the last release again. */
export function isTakenBack(view: ClusterView, deployment: Readonly<Deployment>, live: ServiceSpec): boolean {
  const release = lastRelease(view, deployment.stack);
  const [earlier, own] = [release, deployment].map((row) =>
    (row ? specsIn(row, live.Name) : []).map(({ TaskTemplate }) =>
      changedFields(view, live, { ...live, TaskTemplate }),
    ),
  );
  return (own![0] ?? []).some(
    (field) =>
      own!.every((fields) => fields.includes(field)) && earlier!.some((fields) => !fields.includes(field)),
  );
}

/** Names the services whose spec no deployment has written since the last success. */
export function changedByOthers(
  view: ClusterView,
  history: readonly Readonly<Deployment>[],
  services: readonly Readonly<Service>[],
  ignoredFields: readonly string[],
): string[] {
  const lastSuccess = history.findLastIndex(({ state }) => state === 'succeeded');
  if (lastSuccess < 0) return [];
  const lastSuccessWith = (name: string): number =>
    history.findLastIndex(
      ({ state, kind, steps }) =>
        state === 'succeeded' && (kind !== 'deploy' || steps.some((step) => step.name === name)),
    );
  const deployedAs = ({ Name }: ServiceSpec): ServiceSpec[] =>
    history.slice(Math.max(0, lastSuccessWith(Name))).flatMap((row) => specsIn(row, Name));
  // Compare field by field, because a failed deployment may itself leave a mix, such as old routes on a new version.
  return services.flatMap(({ spec: live }) => {
    const [first, ...rest] = deployedAs(live).map((spec) => changedFields(view, live, spec));
    const isByOthers = (field: string): boolean =>
      !ignoredFields.includes(field) && rest.every((fields) => fields.includes(field));
    return first === undefined || first.some(isByOthers) ? live.Name : [];
  });
}
