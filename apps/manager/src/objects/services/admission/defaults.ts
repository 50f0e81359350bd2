/** Fills in what the sender of a service spec left out. Pure. */
import { findNetwork } from '#libs/docker-api';
import {
  EnxameError,
  bridgeNetwork,
  hostNetwork,
  type ClusterView,
  type NetworkAttachmentConfig,
  type ServiceMode,
  type ServiceSpec,
} from '#libs/model';
import { withPluginSpec } from '../plugin-spec.js';

/**
 * Fills in the same defaults as Docker's daemon: the mode, network IDs in place of names, mount types, and a
 * parallelism of 0 (all tasks at once) for an update config that has none.
 */
export function completed(view: ClusterView, sent: ServiceSpec): ServiceSpec {
  const { Networks: outer, ...rest } = withPluginSpec(sent);
  // Before API 1.44, networks were a sibling of the task template.
  const inner = rest.TaskTemplate.Networks ?? [];
  const networks = inner.length > 0 ? inner : (outer ?? []);
  const container = rest.TaskTemplate.ContainerSpec;
  const template = {
    ...rest.TaskTemplate,
    ...(networks.length > 0 ? { Networks: networks.map((network) => withId(view, network)) } : {}),
    ...(container?.Mounts && {
      ContainerSpec: {
        ...container,
        Mounts: container.Mounts.map((mount) => ({ ...mount, Type: mount.Type ?? 'bind' })),
      },
    }),
  };
  return {
    ...rest,
    TaskTemplate: template,
    Mode: completedMode(rest.Mode ?? {}),
    ...(rest.UpdateConfig && { UpdateConfig: { Parallelism: 0, ...rest.UpdateConfig } }),
    ...(rest.RollbackConfig && { RollbackConfig: { Parallelism: 0, ...rest.RollbackConfig } }),
  };
}

function completedMode(mode: ServiceMode): ServiceMode {
  if (mode.ReplicatedJob !== undefined) {
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = mode.ReplicatedJob;
    return { ...mode, ReplicatedJob: { MaxConcurrent, TotalCompletions } };
  }
  const isReplicated = Object.keys(mode).length === 0 || mode.Replicated !== undefined;
  return isReplicated ? { ...mode, Replicated: { Replicas: mode.Replicated?.Replicas ?? 1 } } : mode;
}

function withId(view: ClusterView, attachment: NetworkAttachmentConfig): NetworkAttachmentConfig {
  const target = attachment.Target ?? '';
  if (target === hostNetwork || target === bridgeNetwork) return attachment;
  const network = findNetwork(view, target);
  if (network === undefined) {
    throw new EnxameError(
      'not-found',
      `network ${target} not found in the cluster: services cannot use a node's local networks, such as bridge networks`,
    );
  }
  if (network.spec.Ingress === true) {
    throw new EnxameError(
      'forbidden',
      `Service cannot be explicitly attached to the ingress network "${network.spec.Name}"`,
    );
  }
  return { ...attachment, Target: network.id };
}

/** Returns the service's mode as Docker's `mode` filter names it. */
export function modeOf({ Mode: mode = {} }: ServiceSpec): string {
  if (mode.ReplicatedJob !== undefined) return 'replicated-job';
  if (mode.GlobalJob !== undefined) return 'global-job';
  return mode.Global === undefined ? 'replicated' : 'global';
}
