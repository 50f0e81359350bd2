/** `-p` and `-P`: converts a client's request into host ports. Pure: the caller says which ports are taken. */
import { EnxameError, type ContainerInterface, invalidArgument } from '#libs/model';
import { formatIpv6, isIpv6, parseIpv4, parseIpv6 } from '#libs/network';
import type { ContainerConfig, ContainerNetwork, ContainerPort } from '#libs/runtime';

/** The kernel's default range of ephemeral ports. */
const anyPortFirst = 32_768;
const anyPortLast = 60_999;
const portLast = 65_535;

export interface PortRequest {
  /** Maps a container port, such as `80/tcp`, to its host bindings. */
  bindings: Record<string, unknown>;
  publishAll: boolean;
  /** The ports that the request and the image expose, such as `80/tcp`. */
  exposed: readonly string[];
  /** The default host address. If absent, ports are published on every address of the node. */
  hostAddress?: string;
}

type Protocol = ContainerPort['protocol'];

interface Binding {
  hostAddress?: string;
  /** The range of host ports. If both ends are zero, any port will do. */
  first: number;
  last: number;
}

export type HostPort = Pick<ContainerPort, 'protocol' | 'hostAddress' | 'hostPort'>;
export type IsTaken = (port: HostPort) => boolean;

/**
 * Yields after each port, because there may be tens of thousands. Explicit port numbers are returned unchecked. Whether
 * they are free is checked when the container starts.
 */
export function* choosePorts(request: PortRequest, isTaken: IsTaken): Generator<undefined, ContainerPort[]> {
  const wanted: { port: ReturnType<typeof parsePort>; binding: Binding }[] = [];
  const anywhere = request.hostAddress === undefined ? {} : { hostAddress: request.hostAddress };
  for (const [text, value] of Object.entries(request.bindings)) {
    const port = parsePort(text);
    for (const binding of bindingsOf(value)) wanted.push({ port, binding: { ...anywhere, ...binding } });
    yield;
  }
  if (request.publishAll) {
    for (const text of request.exposed) {
      if (Object.hasOwn(request.bindings, text)) continue;
      wanted.push({ port: parsePort(text), binding: { ...anywhere, first: 0, last: 0 } });
    }
  }
  const ports: ContainerPort[] = [];
  const own = new PortIndex();
  // The last port chosen for each protocol and address. The next search continues from there.
  const lastAny = new Map<string, number>();
  // Assign explicit numbers first, so that automatically chosen ports avoid them.
  wanted.sort((a, b) => Number(a.binding.first === 0) - Number(b.binding.first === 0));
  for (const { port, binding } of wanted) {
    const base = {
      protocol: port.protocol,
      containerPort: port.number,
      ...(binding.hostAddress === undefined ? {} : { hostAddress: binding.hostAddress }),
    };
    const kind = `${base.protocol} ${binding.hostAddress ?? ''}`;
    const range =
      binding.first === 0 ? { first: lastAny.get(kind) ?? anyPortFirst, last: anyPortLast } : binding;
    const chosen = { ...base, hostPort: choose(range, base, (port) => own.has(port) || isTaken(port)) };
    if (binding.first === 0) lastAny.set(kind, chosen.hostPort);
    own.add(chosen);
    ports.push(chosen);
    yield;
  }
  return ports.sort((a, b) => a.containerPort - b.containerPort || (a.protocol < b.protocol ? -1 : 1));
}

/** Returns the container's port request if it leaves the choice of any host port to the node. */
export function openRequestOf({ inspect }: Pick<ContainerConfig, 'inspect'>): PortRequest | undefined {
  const host = (inspect?.hostConfig ?? {}) as Record<string, unknown>;
  const shown = (inspect?.config ?? {}) as { ExposedPorts?: object };
  const request = {
    bindings: (host['PortBindings'] ?? {}) as PortRequest['bindings'],
    publishAll: host['PublishAllPorts'] === true,
    exposed: Object.keys(shown.ExposedPorts ?? {}),
  };
  return leavesChoice(request) ? request : undefined;
}

/** Returns whether the node chooses a host port: with `-P`, or if a binding has no host port or a range of them. */
export function leavesChoice({ publishAll, bindings }: PortRequest): boolean {
  const isOpen = (binding: unknown): boolean => {
    const { HostPort = '' } = (binding ?? {}) as { HostPort?: unknown };
    return typeof HostPort !== 'string' || !/^0*[1-9]\d*$/.test(HostPort);
  };
  return (
    publishAll ||
    Object.values(bindings).some((value) => !Array.isArray(value) || value.length === 0 || value.some(isOpen))
  );
}

function choose(
  { first, last }: Binding,
  base: Pick<ContainerPort, 'protocol' | 'hostAddress'>,
  isTaken: IsTaken,
): number {
  if (first === last) return first;
  for (let hostPort = first; hostPort <= last; hostPort++) {
    const candidate = { ...base, hostPort };
    if (!isTaken(candidate)) return hostPort;
  }
  throw new EnxameError('internal', 'all ports are allocated');
}

/** Indexes ports by number, because a container may have tens of thousands. */
export class PortIndex {
  readonly #ports = new Map<string, HostPort[]>();

  constructor(ports: Iterable<HostPort> = []) {
    for (const port of ports) this.add(port);
  }

  add(port: HostPort): void {
    const key = `${port.hostPort}/${port.protocol}`;
    const known = this.#ports.get(key);
    if (known === undefined) this.#ports.set(key, [port]);
    else known.push(port);
  }

  /** True when a known port collides with this one. */
  has(port: HostPort): boolean {
    const near = this.#ports.get(`${port.hostPort}/${port.protocol}`) ?? [];
    return near.some((other) => addressesMeet(other.hostAddress, port.hostAddress));
  }
}

/** A wildcard address overlaps every address of its family. */
function addressesMeet(a: string | undefined, b: string | undefined): boolean {
  if (a === undefined || b === undefined || a === b) return true;
  if (isIpv6(a) !== isIpv6(b)) return false;
  return [a, b].some((address) => address === everyIpv4 || address === everyIpv6);
}

const everyIpv4 = '0.0.0.0';
const everyIpv6 = '::';

/**
 * Returns the published ports that reach a container. A port on all addresses is listed once for each address family.
 * Interfaces on a parent device are reached directly, so the node forwards no ports to them.
 */
export function openPorts(
  { ports = [], interfaces }: Pick<ContainerNetwork, 'ports' | 'interfaces'>,
  node: { answersIpv6(): boolean },
): ContainerPort[] {
  const routed = interfaces.filter(({ parent }) => parent === undefined);
  if (routed.length === 0) return [];
  const hasIpv6 = routed.some(({ ipv6 }) => ipv6 !== undefined);
  const answers = ({ protocol, hostAddress }: ContainerPort): boolean =>
    hostAddress === undefined && (hasIpv6 || (protocol !== 'sctp' && node.answersIpv6()));
  return ports.flatMap((port) => (answers(port) ? [port, { ...port, hostAddress: everyIpv6 }] : [port]));
}

/**
 * Rejects SCTP ports that the kernel cannot translate. The node's proxy would have to handle them, and it does not
 * support SCTP.
 */
export function refuseUnreachable(
  ports: readonly ContainerPort[],
  interfaces: readonly ContainerInterface[],
): void {
  const hasIpv6 = interfaces.some(({ ipv6 }) => ipv6 !== undefined);
  for (const { protocol, hostAddress = '' } of ports) {
    if (protocol !== 'sctp' || !isIpv6(hostAddress) || (hasIpv6 && hostAddress !== '::1')) continue;
    throw new EnxameError(
      'not-implemented',
      `cannot publish SCTP ports on ${hostAddress}: for SCTP over IPv6, the container must be on an IPv6 network, and the host address must not be ::1`,
    );
  }
}

function parsePort(text: string): { protocol: Protocol; number: number } {
  const [number = '', protocol = 'tcp'] = text.split('/');
  const isNumber = /^\d{1,5}$/.test(number) && Number(number) >= 1 && Number(number) <= portLast;
  if (!isNumber || (protocol !== 'tcp' && protocol !== 'udp' && protocol !== 'sctp'))
    throw invalidArgument(`invalid port specification: "${text}"`);
  return { protocol, number: Number(number) };
}

function bindingsOf(value: unknown): Binding[] {
  if (value === null || value === undefined) return [{ first: 0, last: 0 }];
  if (!Array.isArray(value)) throw invalidArgument('invalid HostConfig.PortBindings: values must be lists');
  const bindings = value.map((entry: unknown) => {
    const { HostIp = '', HostPort = '' } = (entry ?? {}) as { HostIp?: unknown; HostPort?: unknown };
    if (typeof HostIp !== 'string' || typeof HostPort !== 'string')
      throw invalidArgument('invalid HostConfig.PortBindings: HostIp and HostPort must be strings');
    return bindingOf(HostIp, HostPort);
  });
  return bindings.length === 0 ? [{ first: 0, last: 0 }] : bindings;
}

function bindingOf(hostIp: string, hostPort: string): Binding {
  const match = /^(\d{1,5})?(?:-(\d{1,5}))?$/.exec(hostPort);
  const first = Number(match?.[1] ?? 0);
  const last = Number(match?.[2] ?? first);
  if (match === null || first > portLast || last > portLast || last < first)
    throw invalidArgument(`invalid port specification: "${hostPort}"`);
  if (hostIp === '') return { first, last };
  const ipv6 = parseIpv6(hostIp);
  if (ipv6 === undefined && parseIpv4(hostIp) === undefined)
    throw invalidArgument(`invalid IP address: ${hostIp}`);
  return { first, last, hostAddress: ipv6 === undefined ? hostIp : formatIpv6(ipv6) };
}
