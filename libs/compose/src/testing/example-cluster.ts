/** Cluster states for the tests of plans. */
import { shownServiceSpec } from '#libs/model';
import type { Stack } from '../convert/stack.js';
import type { ClusterState, LiveService } from '../plan/cluster.js';
import type { Images } from '../plan/images.js';
import { planStack } from '../plan/plan.js';

export const empty: ClusterState = { services: [], tasks: [], networks: [], payloads: [] };

export function imagesOf({ services }: Stack, digests: Record<string, string> = {}, sources = 'a'): Images {
  return {
    resolved: new Map(
      Object.entries(digests).map(([name, digest]) => [name, { digest, platforms: [{ OS: 'linux' }] }]),
    ),
    fingerprints: new Map(services.flatMap(({ build }) => (build ? [[build, sources] as const] : []))),
    rebuilds: false,
  };
}

/** The cluster after a deployment of the stack. */
export function deployed(stack: Stack, digests?: Record<string, string>): ClusterState {
  const Version = { Index: 1 };
  const flags = {
    Internal: false,
    Attachable: false,
    EnableIPv6: false,
    Options: {},
    IPAM: { Config: null },
  };
  const prepared: ClusterState = {
    ...empty,
    networks: stack.networks.map(({ spec }) => ({
      Id: `id-${spec.Name}`,
      Name: spec.Name,
      Driver: 'overlay',
      Labels: spec.Labels ?? {},
      ...flags,
    })),
    payloads: stack.payloads.map(({ kind, spec }) => ({
      kind,
      ID: `id-${spec.Name}`,
      Version,
      Spec: spec,
      isOutdated: false,
    })),
  };
  const services = planStack(stack, prepared, imagesOf(stack, digests)).services.map(
    ({ spec }): LiveService => {
      const Spec = structuredClone(shownServiceSpec(spec));
      for (const network of Spec.TaskTemplate.Networks ?? []) network.Target = `id-${network.Target}`;
      return { ID: `id-${spec.Name}`, Version, Spec };
    },
  );
  return { ...prepared, services };
}
