/**
 * Derives two variants of a service spec: an idle one without tasks or published ports, and one with another engine's
 * IDs. Pure.
 */
import type { ServiceSpec } from './facts.js';

/** A constraint that no node satisfies. */
const nowhere = 'node.id==resting';

export function atRest(spec: ServiceSpec): ServiceSpec {
  const { Mode, TaskTemplate, EndpointSpec } = spec;
  const ports = EndpointSpec === undefined ? {} : { EndpointSpec: { ...EndpointSpec, Ports: [] } };
  if (Mode?.Global === undefined) return { ...spec, ...ports, Mode: { Replicated: { Replicas: 0 } } };
  const { Placement } = TaskTemplate;
  const Constraints = [...(Placement?.Constraints ?? []).filter((one) => one !== nowhere), nowhere];
  return { ...spec, ...ports, TaskTemplate: { ...TaskTemplate, Placement: { ...Placement, Constraints } } };
}

/** `ids` maps old to new IDs of networks, configs, secrets and nodes. Other IDs are left unchanged. */
export function withIds(spec: ServiceSpec, ids: ReadonlyMap<string, string>): ServiceSpec {
  const { Networks, ...rest } = spec;
  const { ContainerSpec, Placement, ...task } = spec.TaskTemplate;
  const idOf = (id: string): string => ids.get(id) ?? id;
  const withNodeId = (constraint: string): string =>
    constraint.replace(
      /^(\s*node\.id\s*[=!]=\s*)(\S+)/,
      (_, before: string, id: string) => before + idOf(id),
    );
  const networks = (task.Networks ?? Networks ?? []).map((one) => ({ ...one, Target: idOf(one.Target) }));
  return {
    ...rest,
    TaskTemplate: {
      ...task,
      Networks: networks,
      Placement: Placement && { ...Placement, Constraints: Placement.Constraints?.map(withNodeId) },
      ContainerSpec: ContainerSpec && {
        ...ContainerSpec,
        Secrets: (ContainerSpec.Secrets ?? []).map((one) => ({ ...one, SecretID: idOf(one.SecretID) })),
        Configs: (ContainerSpec.Configs ?? []).map((one) => ({ ...one, ConfigID: idOf(one.ConfigID) })),
      },
    },
  };
}

export const isJob = ({ Mode }: ServiceSpec): boolean =>
  Mode?.ReplicatedJob !== undefined || Mode?.GlobalJob !== undefined;
