/**
 * Parses Docker's listen, advertise and remote addresses: an IP address or an interface name, with an optional `:port`.
 * IPv6 may be written with or without brackets. Pure: the caller supplies the interfaces.
 */
import { invalidArgument, joinHostPort } from '#libs/model';
import { isIP, SocketAddress } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';

export const clusterPortDefault = 2377;

export type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>;

export interface AddressRequest {
  /** Empty means every address and the default port. */
  listen: string;
  /** Empty means the node's configured address. */
  advertise: string;
}

export interface ClusterAddress {
  address: string;
  port: number;
}

const badListen = 'listen address must be an IP address or network interface (with optional port number)';
const badAdvertise =
  'advertise address must be a non-zero IP address or network interface (with optional port number)';
const badDataPath =
  'data path address must be a non-zero IP address or network interface (without a port number)';

/** As in Docker, either wildcard covers both families, so a node that listens on `0.0.0.0` may be reached over IPv6. */
const isEvery = (address: string): boolean => address === '0.0.0.0' || address === '::';
/** A link-local address is usable only together with an interface, which other machines cannot name. */
const isLinkLocal = (address: string): boolean => /^fe[89ab].:/i.test(address);

/**
 * Returns the address at which the node listens and is reached. This version listens only on the advertised address, so
 * that must be one of the machine's own.
 */
export function resolveClusterAddress(
  request: AddressRequest,
  node: { address: string; interfaces: Interfaces },
): ClusterAddress {
  const listen = splitPort(request.listen === '' ? '0.0.0.0' : request.listen, badListen);
  const listenHost = hostOf(listen.host, node.interfaces, badListen);
  const advertise =
    request.advertise === ''
      ? { host: isEvery(listenHost) ? node.address : listenHost, port: undefined }
      : splitPort(request.advertise, badAdvertise);
  const address = hostOf(advertise.host, node.interfaces, badAdvertise);
  if (isEvery(address)) throw invalidArgument(badAdvertise);
  requireOwn(address, 'advertise address', node.interfaces);
  if (!isEvery(listenHost) && listenHost !== address) {
    throw invalidArgument(
      `listen address ${listenHost} must be 0.0.0.0, [::] or the advertise address ${address}`,
    );
  }
  const listenPort = listen.port ?? clusterPortDefault;
  const port = advertise.port ?? listenPort;
  if (request.listen !== '' && listen.port !== undefined && port !== listenPort) {
    throw invalidArgument(
      `advertise port ${port} must equal the listen port ${listenPort}: port translation is not supported`,
    );
  }
  return { address, port };
}

/**
 * Resolves the address for overlay traffic, given as an IP address or interface. Undefined if it is the advertised
 * address.
 */
export function resolveDataPathAddress(
  request: string,
  node: { address: string; interfaces: Interfaces },
): string | undefined {
  if (request === '') return undefined;
  const address = hostOf(withoutBrackets(request), node.interfaces, badDataPath);
  if (isEvery(address)) throw invalidArgument(badDataPath);
  requireOwn(address, 'data path address', node.interfaces);
  return address === node.address ? undefined : address;
}

/** Parses the `host:port` of a manager to join. The port is optional. */
export function parseRemoteAddress(text: string): string {
  const words = `invalid remoteAddr ${JSON.stringify(text)}`;
  const { host, port } = splitPort(text, words);
  const address = ipOf(host);
  if (address === undefined && !/^[a-zA-Z0-9]([a-zA-Z0-9.-]{0,252})$/.test(host)) {
    throw invalidArgument(`${words}: must be an IP address or host name, with an optional port`);
  }
  return joinHostPort(address ?? host, port ?? clusterPortDefault);
}

function requireOwn(address: string, what: string, interfaces: Interfaces): void {
  if (isLinkLocal(address)) {
    throw invalidArgument(
      `${what} ${address} is link-local, so other nodes cannot reach it reliably. Use a routable address`,
    );
  }
  const own = addressesOf(interfaces).filter((each) => !isLinkLocal(each));
  if (own.includes(address)) return;
  throw invalidArgument(
    `${what} ${address} is not an address of this node (its addresses: ${own.join(', ') || 'none'})`,
  );
}

function withoutBrackets(text: string): string {
  return text.replace(/^\[(.*)\]$/, '$1');
}

function splitPort(text: string, words: string): { host: string; port: number | undefined } {
  // An IPv6 address needs its brackets only before a port.
  if (isIP(withoutBrackets(text)) !== 0) return { host: withoutBrackets(text), port: undefined };
  const at = text.lastIndexOf(':');
  if (at < 0) return { host: text, port: undefined };
  const port = Number(text.slice(at + 1));
  if (!/^\d{1,5}$/.test(text.slice(at + 1)) || port < 1 || port > 65_535) {
    throw invalidArgument(`${words}: the port must be a number from 1 to 65535`);
  }
  return { host: withoutBrackets(text.slice(0, at)), port };
}

/**
 * Normalizes an IP address as the kernel writes it, so that different spellings compare equal. Undefined if the text is
 * not an IP address.
 */
function ipOf(text: string): string | undefined {
  const version = isIP(text);
  if (version === 0) return undefined;
  if (version === 4) return text;
  const { address } = new SocketAddress({ address: text, family: 'ipv6' });
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

/** Resolves an IP address or interface name. As in Docker, IPv4 is preferred on an interface with both families. */
function hostOf(host: string, interfaces: Interfaces, words: string): string {
  const named = interfaces[host];
  if (named === undefined) {
    const address = ipOf(host);
    if (address === undefined) throw invalidArgument(words);
    return address;
  }
  for (const family of ['IPv4', 'IPv6'] as const) {
    const addresses = named
      .filter((info) => info.family === family && !isLinkLocal(info.address))
      .map(({ address }) => address);
    const [only, another] = addresses;
    if (another !== undefined) {
      throw invalidArgument(`interface ${host} has more than one ${family} address (${only} and ${another})`);
    }
    if (only !== undefined) return only;
  }
  throw invalidArgument(`interface ${host} has no usable IPv4 or IPv6 address`);
}

export function addressesOf(interfaces: Interfaces): string[] {
  return Object.values(interfaces).flatMap((infos) => infos?.map(({ address }) => address) ?? []);
}
