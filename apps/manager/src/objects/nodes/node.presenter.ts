/** A node as Docker's API shows it. */
import { drivers, shownGenericResources, type HeldTls, type Node } from '#libs/model';
import { shownTls } from '../../cluster/rotation/index.js';
import { presentMeta } from '../../api/edge/present.js';
import { presentTls } from '../swarm/tls-info.js';

export interface NodeContext {
  /** The leader's Raft ID, as far as this manager knows. */
  leaderId: string | undefined;
  /** Trusted root and issuer that every node should have. */
  wanted: HeldTls | undefined;
}

const plugins = Object.entries(drivers).flatMap(([Type, names]) => names.map((Name) => ({ Type, Name })));

export function presentNode(node: Readonly<Node>, context: NodeContext): Record<string, unknown> {
  const { description, status, manager, spec } = node;
  const isLeader = manager?.raftId === context.leaderId;
  return {
    ...presentMeta(node),
    Spec: { ...spec, Labels: spec.Labels ?? {} },
    Description: {
      Hostname: description.hostname,
      Platform: { Architecture: description.platform.architecture, OS: description.platform.os },
      Resources: {
        NanoCPUs: description.resources.nanoCpus,
        MemoryBytes: description.resources.memoryBytes,
        ...(description.resources.generic
          ? { GenericResources: shownGenericResources(description.resources.generic) }
          : {}),
      },
      Engine: {
        EngineVersion: description.engine.version,
        ...(Object.keys(description.engine.labels).length === 0 ? {} : { Labels: description.engine.labels }),
        Plugins: [
          ...plugins,
          ...(description.engine.volumePlugins ?? []).map((Name) => ({ Type: 'Volume', Name })),
        ],
      },
      TLSInfo: presentTls(context.wanted && shownTls(node, context.wanted)),
    },
    Status: {
      // Docker has no state for a node that runs its containers but cannot start new ones, and "ready" would hide the
      // fault.
      State: status.startFault === true ? 'unknown' : status.state,
      ...(status.message === '' ? {} : { Message: status.message }),
      Addr: status.address,
    },
    ...(manager && {
      ManagerStatus: {
        ...(isLeader && { Leader: true }),
        // A known leader is reachable by definition, whatever the store says.
        Reachability: isLeader ? 'reachable' : (manager.reachability ?? 'unknown'),
        Addr: manager.address,
      },
    }),
  };
}

export function byHostname(a: Readonly<Node>, b: Readonly<Node>): number {
  return a.description.hostname.localeCompare(b.description.hostname, 'en', { numeric: true });
}
