/** Reads and compares the contents of stacks. Pure. */
import { differences, type Difference } from '#libs/compose/changes';
import {
  isCommandRun,
  isJob,
  serviceLabels,
  specFields,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import { createHash } from 'node:crypto';
import type { Named } from '../../api/routing/index.js';
import { isOldVersion } from '../../objects/secrets-and-configs/payload-versions.js';
import type { DeployedService, StackContent } from './deployment-table.js';
import { isParked } from './parked-services.js';

export const isPartOf = (stack: string, { Labels }: Named): boolean => Labels?.[stackLabel] === stack;

export function servicesOf(view: ClusterView, stack: string): Readonly<Service>[] {
  return [...view.services.all()].filter(
    (service) => isPartOf(stack, service.spec) && !isCommandRun(service.spec) && !isParked(service),
  );
}

export function loginOf(view: ClusterView, service: Readonly<Service> | undefined): DeployedService['auth'] {
  return service && view.revisions.get(service.revisionId)?.registryAuth;
}

export function contentOf(view: ClusterView, stack: string): StackContent {
  return {
    services: servicesOf(view, stack).map((service) => ({
      spec: service.spec,
      after: [],
      auth: loginOf(view, service),
    })),
    networks: [...view.networks.all()]
      .filter(({ spec }) => isPartOf(stack, spec))
      .map(({ id, spec }) => ({ id, spec })),
    payloads: (['secret', 'config'] as const).flatMap((kind) =>
      [...view[`${kind}s`].all()]
        .filter((payload) => isPartOf(stack, payload.spec) && !isOldVersion(payload))
        .map(({ id, spec }) => ({ kind, id, name: spec.Name })),
    ),
  };
}

/** True after `docker stack rm`. */
export function isRemoved(view: ClusterView, stack: string): boolean {
  const { services, networks } = contentOf(view, stack);
  return services.length + networks.length === 0;
}

/** True for a job without a schedule, which runs whenever its spec is written. */
export function runsOnce(view: ClusterView, spec: ServiceSpec): boolean {
  return isJob(spec) && !isScheduled(view, { spec });
}

/** Leaves out the number of replicas, so that scaling during a deployment does not fail it. */
export function fingerprintOf(spec: ServiceSpec): string {
  const fields = [...specFields(spec)].map((field) => JSON.stringify(field)).sort();
  return createHash('sha256').update(fields.join()).digest('base64url').slice(0, 22);
}

export function differencesOf(view: ClusterView, from: ServiceSpec, to: ServiceSpec): Difference[] {
  const networks = new Map(
    [from, to]
      .flatMap(({ TaskTemplate }) => TaskTemplate.Networks ?? [])
      .map(({ Target = '' }) => [Target, view.networks.get(Target)?.spec.Name ?? Target]),
  );
  return differences(from, withAutoscaledCount(to, from), { networks, payloads: new Map() });
}

export const changedFields = (view: ClusterView, from: ServiceSpec, to: ServiceSpec): string[] =>
  differencesOf(view, from, to).map(({ field }) => field);

/** Keeps the live replica count of an autoscaled service, because the autoscaler owns that count. */
export function withAutoscaledCount(spec: ServiceSpec, live: ServiceSpec): ServiceSpec {
  const isAutoscaled = [spec, live].every(
    (each) => serviceLabels.scale.range.isSetOn(each) && each.Mode?.Replicated,
  );
  return isAutoscaled ? { ...spec, Mode: live.Mode } : spec;
}

/** Restarts with `--force` do not count. */
export function isSameSpec(view: ClusterView, a: ServiceSpec, b: ServiceSpec): boolean {
  return differencesOf(view, a, b).every(({ field }) => field === 'force_update');
}

export function isSameContent(view: ClusterView, a: StackContent, b: StackContent): boolean {
  const specs = new Map(a.services.map(({ spec }) => [spec.Name, spec]));
  const payloads = new Set(a.payloads.map(({ id }) => id));
  return (
    specs.size === b.services.length &&
    payloads.size === b.payloads.length &&
    b.payloads.every(({ id }) => payloads.has(id)) &&
    b.services.every(({ spec }) => {
      const other = specs.get(spec.Name);
      return other && isSameSpec(view, other, spec);
    })
  );
}

/** Changes with any spec of the stack, except for autoscaled replicas. It does not depend on values, which may be secret. */
export function stateIdOf(view: ClusterView, stack: string): string {
  const parts = servicesOf(view, stack).map(({ id, revisionId, release, spec }) =>
    JSON.stringify([id, revisionId, release?.number, serviceLabels.scale.range.isSetOn(spec) || spec.Mode]),
  );
  return createHash('sha256').update(parts.sort().join()).digest('base64url').slice(0, 22);
}
