/** Describes a group whose volumes are on several nodes, and how to join it. Pure. */
import type { ClusterView, Service } from '#libs/model';
import {
  dataNodesOf,
  distinctNodes,
  locationsOfVolume,
  resolveNode,
  volumeDataOf,
  type NodeReference,
} from '#libs/orchestrator';
import { isInactive } from './standby-nodes.js';
import type { VolumeGroup } from './volume-groups.js';
import { localVolumeNames } from './volume-sets.js';
import { isUp } from './volume-sources.js';

/** The data that the service uses. It is not the home's if the service had a copy before the volume was pinned. */
export function copiesUsedBy(
  view: ClusterView,
  service: Readonly<Service>,
): { volume: string; node: NodeReference }[] {
  return localVolumeNames(view, service).flatMap((volume) => {
    const own = locationsOfVolume(view, volume).flatMap((location) =>
      location.service === service.spec.Name ? location.node : [],
    );
    const nodes = own.length > 0 ? distinctNodes(view, own) : dataNodesOf(view, volume);
    return nodes.map((node) => ({ volume, node }));
  });
}

export interface Split {
  /** One sentence for each node. */
  parts: string[];
  /** To be run in this order. */
  commands: string[];
}

/** Undefined if the volumes have one home. They are joined on the node of the service that asks for the standby. */
export function splitOf(view: ClusterView, { volumes, services }: VolumeGroup): Split | undefined {
  const homes = volumes.flatMap((volume) => dataNodesOf(view, volume).map((node) => ({ volume, node })));
  if (new Set(homes.map(({ node }) => node.id)).size < 2) return undefined;
  const used = services.flatMap((service) =>
    copiesUsedBy(view, service).map((copy) => ({ ...copy, service: service.spec.Name })),
  );
  const nodes = distinctNodes(
    view,
    [...used, ...homes].map(({ node }) => node),
  );
  const sorted = (names: string[]): string[] => [...new Set(names)].sort();
  const volumesOn = ({ id }: NodeReference, copies = homes): string[] =>
    sorted(copies.flatMap(({ volume, node }) => (node.id === id ? volume : [])));
  const parts = nodes.map((node) => {
    const users = sorted(used.flatMap((copy) => (copy.node.id === node.id ? copy.service : [])));
    return `Node ${node.hostname} has ${volumesOn(node, [...used, ...homes]).join(', ')}, for ${users.join(', ') || 'no service'}.`;
  });
  // If a node is down, suggest its standby or backup, because nothing can be moved from or to it.
  const [stranded] = nodes.flatMap((node) => (isUp(resolveNode(view, node)) ? [] : volumesOn(node)));
  if (stranded !== undefined) {
    const { standby, backup } = volumeDataOf(view, stranded);
    return { parts, commands: [standby?.command ?? backup?.command ?? 'docker node ls'] };
  }
  // A volume with two copies cannot be moved until one is chosen.
  const choices = homes
    .filter((home) => used.some(({ volume, node }) => volume === home.volume && node.id !== home.node.id))
    .map(({ volume, node }) => `enxame volume use ${volume} --on ${node.hostname}`);
  const away = sorted(nodes.slice(1).flatMap((node) => volumesOn(node)));
  const { hostname } = nodes[0]!;
  const activation = isInactive(resolveNode(view, nodes[0]!))
    ? [`docker node update --availability active ${hostname}`]
    : [];
  return {
    parts,
    commands: [...activation, ...choices, `enxame volume move ${away.join(' ')} --to ${hostname}`],
  };
}
