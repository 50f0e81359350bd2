/** The programs and containers that use ports of this node for IPv4 clients. */
import type { PortConflict } from '#libs/model';
import type { LocalProgram } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { mustRun } from './command.js';

export type PortHolder = Pick<PortConflict, 'protocol' | 'port' | 'address' | 'holder'>;

export function portName({ port, protocol }: Pick<PortHolder, 'protocol' | 'port'>): string {
  return `${port}/${protocol}`;
}

/** `withNames` makes `ss` read the descriptors of every process, which is slow on a full node. */
export async function readListeners(withNames: boolean): Promise<PortHolder[]> {
  return parseListeners(await mustRun('ss', [withNames ? '-HOlntup' : '-HOlntu']));
}

/**
 * Parses the output of `ss -HOlntup`. Skips IPv6-only sockets, because the balancer does not take their traffic. Pure.
 */
export function parseListeners(text: string): PortHolder[] {
  return text.split('\n').flatMap((line) => {
    const [protocol, , , , local = ''] = line.split(/\s+/);
    // `*` is a socket for both families, and `%lo` binds one to a device.
    const match = /^(?:\*|([\d.]+)|\[::ffff:([\d.]+)\])(?:%\S+)?:(\d+)$/.exec(local);
    if (match === null || (protocol !== 'tcp' && protocol !== 'udp')) return [];
    const address = match[1] ?? match[2] ?? '0.0.0.0';
    const [, name, pid] = /users:\(\("(.*?)",pid=(\d+)/.exec(line) ?? [];
    // Sanitize the name, which the process chooses and which is shown on a terminal.
    const holder = name === undefined ? 'another program' : `${name.replace(/[^ -~]/g, '?')} (pid ${pid})`;
    return { protocol, port: Number(match[3]), ...(address === '0.0.0.0' ? {} : { address }), holder };
  });
}

/** Ports of `docker run -p`, which have no socket. */
export function containerPorts({ endpoints }: LocalProgram): PortHolder[] {
  return endpoints.flatMap(({ ports, asksFrom: [id = ''] }) => {
    const holder = `container ${id.slice(0, 12)}`;
    return ports.flatMap(({ protocol, hostPort: port, hostAddress: address = '0.0.0.0' }) =>
      isIpv6(address) ? [] : { protocol, port, ...(address === '0.0.0.0' ? {} : { address }), holder },
    );
  });
}
