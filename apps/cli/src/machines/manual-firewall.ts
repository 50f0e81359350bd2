/**
 * Firewalls that `enxame up` cannot open: plain iptables and nftables rules come from files and scripts that only their
 * administrator knows, so a rule added here would be gone after the next reboot.
 */
import { findClosedPorts, type NodePort } from '#libs/network';

export interface ManualFirewall {
  kind: 'iptables' | 'nftables';
  /** For example `2377/tcp`. */
  closedPorts: string[];
}

/** Part of the script that inspects a machine. Tabs stand for line breaks. */
export const listFirewalls = `say iptables "$(iptables -w 5 -S 2> /dev/null | tr '\\n' '\\t')"
  say nft "$(nft list tables 2> /dev/null | grep -v ' enxame_' | while read -r _ family table; do
    nft -j list table "$family" "$table" 2> /dev/null
  done | tr '\\n' '\\t')"`;

/** `value` returns a named value from the output of `listFirewalls`. */
export function manualFirewallIn(
  value: (name: string) => string,
  ports: readonly string[],
): ManualFirewall | undefined {
  const closed = findClosedPorts(
    {
      iptables: value('iptables').replaceAll('\t', '\n'),
      nftTables: value('nft').split('\t').filter(isJson),
    },
    ports.map(parsePort),
  );
  return (
    closed && {
      kind: closed.kind,
      closedPorts: closed.ports.map(({ port, protocol }) => `${port}/${protocol}`),
    }
  );
}

/** Used to skip the broken JSON that some versions of nft print for rules that iptables wrote. */
function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function parsePort(text: string): NodePort {
  const [port, protocol] = text.split('/');
  return { port: Number(port), protocol: protocol === 'udp' ? 'udp' : 'tcp' };
}

/** Says which of the needed ports are closed, and how to open them. */
export function closedPortsProblem(
  host: string,
  { kind, closedPorts }: ManualFirewall,
  needed: readonly string[],
): string[] {
  const closed = closedPorts.filter((port) => needed.includes(port));
  if (closed.length === 0) return [];
  const ports = closed.map(parsePort);
  const fix =
    kind === 'iptables'
      ? [
          'Run these commands on that machine, and add the same rules to your saved rules (such as /etc/iptables/rules.v4):',
          ...ports.map(({ port, protocol }) => `iptables -I INPUT -p ${protocol} --dport ${port} -j ACCEPT`),
        ]
      : [
          'On that machine, add these rules to the input chain (usually in /etc/nftables.conf), then reload nftables:',
          ...ports.map(({ port, protocol }) => `${protocol} dport ${port} accept`),
        ];
  return [
    `${host}: its ${kind} rules block ${closed.join(', ')} from the other nodes. ${fix.join('\n    ')}`,
  ];
}
