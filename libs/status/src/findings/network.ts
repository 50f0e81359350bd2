/** Checks of the network between nodes. */
import type { BlockedPath, ClusterFacts } from '../facts.js';
import {
  about,
  aboutNode,
  advice,
  listed,
  onNode,
  problem,
  theCluster,
  type Found,
  type Identified,
} from './finding.js';

/** One finding for each node, port and kind of failure, however many nodes cannot reach that port. */
export function blockedPorts({ blocked }: Pick<ClusterFacts, 'blocked'>): Identified[] {
  const groups = new Map<string, BlockedPath[]>();
  for (const way of blocked) {
    const key = `${way.into.name} ${way.port} ${way.how}`;
    groups.set(key, [...(groups.get(key) ?? []), way]);
  }
  return [...groups.values()].map((group) => {
    const sources = group.map(({ from }) => from).sort();
    const { into, port } = group[0]!;
    const found = { ...blockedPort(group[0]!, listed(sources)), nodes: [into.name, ...sources] };
    return about('link', { type: 'node', name: into.name }, found, port);
  });
}

function blockedPort({ into, port, how, packetBytes }: BlockedPath, from: string): Found {
  if (how === 'refused') {
    return problem(
      `Port ${port} on ${into.name} refuses connections from ${from}.`,
      onNode(into, 'systemctl restart enxame'),
    );
  }
  if (how === 'narrow') {
    return problem(
      `Packets of ${packetBytes} bytes from ${from} do not reach ${into.name}, but smaller ones do.`,
      onNode(
        into,
        `ip address show to ${into.address}   # then lower that interface's MTU to the one between the nodes, with "ip link set"`,
      ),
    );
  }
  return problem(
    `Port ${port} on ${into.name} is blocked for traffic from ${from}.`,
    onNode(
      into,
      `ufw allow ${port}   # or open the port in the firewall you use, such as your cloud provider's`,
    ),
  );
}

/** Traffic that should be encrypted and cannot be, or that crosses public addresses unencrypted. */
export function encryption({ nodes, encryption: mode }: ClusterFacts): Identified[] {
  const exposed = nodes.filter(({ isPublic }) => isPublic).map(({ name }) => name);
  if (nodes.length < 2 || (mode !== 'on' && exposed.length === 0)) return [];
  if (mode === 'off') {
    const have = exposed.length === 1 ? 'has a public address' : 'have public addresses';
    return [
      about(
        'encryption',
        theCluster,
        advice(
          `Traffic between nodes is not encrypted, although ${listed(exposed)} ${have}.`,
          onNode(
            nodes.find(({ role }) => role !== 'worker') ?? nodes[0]!,
            'enxame up localhost --encryption auto   # needs 2378/udp open between all nodes',
          ),
        ),
      ),
    ];
  }
  return nodes
    .filter(({ lacksWireGuard }) => lacksWireGuard)
    .map((node) => {
      const fix = [onNode(node, 'apt install wireguard-tools'), onNode(node, 'systemctl restart enxame')];
      const found =
        mode === 'on'
          ? problem(`Node ${node.name} has no WireGuard, so it cannot run tasks on overlay networks.`, ...fix)
          : advice(
              `Node ${node.name} has no WireGuard, so its traffic over public addresses is not encrypted.`,
              ...fix,
            );
      return aboutNode('encryption', node, found);
    });
}
