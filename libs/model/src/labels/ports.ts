import type { PortConfig } from '../docker-spec.js';
import { label, type LabelGroup } from './label.js';
import { addressRange, expected, names, portNumber, quoted } from './values.js';

/** For each port, keyed by `bindingKey`: the node addresses on which it is published. */
export type PortBindings = ReadonlyMap<string, readonly string[]>;

export const ports = {
  title: 'Private ports',
  page: '../deploy/networks.md',
  labels: {
    allow: label({
      name: 'enxame.ports.allow',
      summary:
        "The only IPv4 and IPv6 addresses and ranges that may connect to the service's published ports. An update that would remove a port's limit is refused: to open the port, set `0.0.0.0/0,::/0`.",
      parse: (text): readonly string[] => names('addresses or ranges', /./, 256)(text).map(canonicalRange),
      samples: ['10.0.0.0/8,203.0.113.7', '2001:db8::/32'],
      onRollback: 'keep-limit',
    }),
    bindings: label({
      name: 'enxame.ports.bind',
      summary:
        'Publishes ports only on these addresses of the nodes: `ADDRESS:PUBLISHED[/udp]`, or `ADDRESS::TARGET` if the cluster chooses the number. `enxame deploy` sets it from `ports`. To remove the addresses, set `any`.',
      parse: parseBindings,
      samples: ['100.64.0.1:5432', '[fd00::1]:8080,10.8.0.1::53/udp'],
      onRollback: 'keep-limit',
    }),
  },
} satisfies LabelGroup;

/**
 * Returns the port's key in `PortBindings`: `PUBLISHED/PROTOCOL`, or `:TARGET/PROTOCOL` if the cluster chooses the
 * number.
 */
export function bindingKey({ PublishedPort, TargetPort, Protocol }: PortConfig): string {
  return `${PublishedPort || `:${TargetPort}`}/${Protocol || 'tcp'}`;
}

export function formatBindings(bindings: PortBindings): string {
  return [...bindings]
    .flatMap(([key, addresses]) =>
      addresses.map(
        (address) => `${address.includes(':') ? `[${address}]` : address}:${key.replace('/tcp', '')}`,
      ),
    )
    .join(',');
}

/** Normalizes an IPv6 range. nft rejects some spellings, and one bad rule would fail the node's whole ruleset. */
function canonicalRange(text: string): string {
  return addressRange(text).replace(/^[^/]*:[^/]*/, (address) =>
    new URL(`http://[${address}]`).hostname.slice(1, -1),
  );
}

function parseBindings(text: string): PortBindings {
  const bindings = new Map<string, string[]>();
  if (text.toLowerCase() === 'any') return bindings;
  for (const entry of names('addresses with ports', /./, 10_000)(text.toLowerCase())) {
    const [, ipv4, ipv6 = '', colon, port = '', protocol = 'tcp'] =
      /^(?:([\d.]+)|\[([^/]+)\]):(:?)(\d+)(?:\/(tcp|udp|sctp))?$/.exec(entry) ??
      expected(`an address and a port such as 10.8.0.1:5432 or [fd00::1]:53/udp, but found ${quoted(entry)}`);
    const address = canonicalRange(ipv4 ?? ipv6);
    if (address === '0.0.0.0' || address === '::') expected(`an address of a node, but found ${address}`);
    const key = `${colon}${portNumber(port)}/${protocol}`;
    bindings.set(key, [...new Set(bindings.get(key)).add(address)]);
  }
  return bindings;
}
