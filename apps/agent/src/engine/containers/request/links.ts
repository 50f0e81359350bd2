/**
 * `--link` on the default network: adds the linked container to /etc/hosts and describes it in environment variables.
 */
import { EnxameError, isEnxameError, type ContainerId, invalidArgument } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';
import { containerOf, type FindContainer } from './namespaces.js';

/** Docker's error if either container of a link uses the host network. */
export const hostWithLinks =
  "conflicting options: host type networking can't be used with links. This would result in undefined behavior";

export interface ContainerLink {
  container: ContainerId;
  name: string;
  alias: string;
  address: string;
  hostname: string;
  env: readonly string[];
  /** The exposed ports, such as `80/tcp`. */
  exposed: readonly string[];
}

/** `NAME`, `NAME:ALIAS`, or as inspect shows it: `/NAME:/OWNER/ALIAS`. */
export function parseLink(text: string): { name: string; alias: string } {
  const [name = '', alias = name, ...more] = text.split(':');
  if (name === '' || alias === '' || more.length > 0) throw invalidArgument(`bad format for links: ${text}`);
  return { name: name.replace(/^\//, ''), alias: alias.slice(alias.lastIndexOf('/') + 1) };
}

export function linksOf(
  asked: readonly string[],
  find: FindContainer,
  exposedBy: (config: ContainerConfig) => readonly string[],
): ContainerLink[] {
  return asked.map((text) => {
    const { name, alias } = parseLink(text);
    const config = linkedContainer(name, find);
    if (config.network.mode === 'host') throw invalidArgument(hostWithLinks);
    const link = config.network.interfaces.find(({ network }) => network === undefined);
    if (link === undefined)
      throw invalidArgument(`container ${config.id} not attached to default bridge network`);
    return {
      container: config.id,
      name: config.name,
      alias,
      address: link.address,
      hostname: config.hostname,
      env: config.env,
      exposed: exposedBy(config),
    };
  });
}

/** Turns `not-found` into `invalid-argument`, because clients take `not-found` to mean a missing image. */
function linkedContainer(name: string, find: FindContainer): ContainerConfig {
  try {
    return ownerOfNetwork(find(name), find);
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    const message = `could not get container for ${name}: ${error.message}`;
    throw new EnxameError('invalid-argument', message, { cause: error });
  }
}

/** Follows `--network container:NAME` to the container that owns the network. */
function ownerOfNetwork(config: ContainerConfig, find: FindContainer): ContainerConfig {
  const owner = config.namespaces?.network?.container;
  return owner === undefined ? config : ownerOfNetwork(find(owner), find);
}

/** The link in the form of `docker inspect`. */
export function shownLink(owner: string, { name, alias }: ContainerLink): string {
  return `/${name}:/${owner}/${alias}`;
}

/** Returns the linked container's line for /etc/hosts. */
export function linkedHost({ address, alias, hostname, name }: ContainerLink): string {
  return [address, ...new Set([alias, hostname, name])].join(' ');
}

/**
 * Returns variables such as `DB_PORT_5432_TCP=tcp://172.17.0.2:5432`. `owner` is the name of the container that has the
 * link.
 */
export function linkedEnvironment(owner: string, link: ContainerLink): string[] {
  const prefix = link.alias.toUpperCase().replaceAll('-', '_');
  const ports = link.exposed
    .map((text) => {
      const [number = '', protocol = 'tcp'] = text.split('/');
      return { number, protocol, url: `${protocol}://${link.address}:${number}` };
    })
    .sort((a, b) => Number(a.number) - Number(b.number) || (a.protocol < b.protocol ? -1 : 1));
  const [first] = ports;
  return [
    ...(first === undefined ? [] : [`${prefix}_PORT=${first.url}`]),
    ...ports.flatMap(({ number, protocol, url }) => {
      const port = `${prefix}_PORT_${number}_${protocol.toUpperCase()}`;
      return [
        `${port}=${url}`,
        `${port}_ADDR=${link.address}`,
        `${port}_PORT=${number}`,
        `${port}_PROTO=${protocol}`,
      ];
    }),
    `${prefix}_NAME=/${owner}/${link.alias}`,
    ...link.env
      .filter((entry) => entry.includes('=') && !/^(HOME|PATH)=/.test(entry))
      .map((entry) => `${prefix}_ENV_${entry}`),
  ];
}

/** `--link` writes to /etc/hosts only on the default network. On user-defined networks, DNS resolves the alias. */
export function isOfBridge(mode: string): boolean {
  return ['', 'default', 'bridge', 'host', 'none'].includes(mode) || containerOf(mode) !== undefined;
}
