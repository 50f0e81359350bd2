/** Reads and validates the node's configuration file. Errors name the field and the rule, never the value. */
import { machineNode, settingsFile } from '#libs/configuration';
import { invalidArgument, type NodeConfig } from '#libs/model';
import { isIP, isIPv4 } from 'node:net';

type Rule = [field: string, holds: (config: NodeConfig) => boolean, rule: string];

const socketPathBytesMax = 107;
const isPath = (value: unknown): boolean => typeof value === 'string' && value.startsWith('/');
const isSocket = (value: unknown): boolean =>
  isPath(value) && Buffer.byteLength(value as string) <= socketPathBytesMax;
const isPort = (value: unknown): boolean =>
  Number.isInteger(value) && (value as number) >= 1 && (value as number) <= 65_535;
const isSubnet = (text: unknown): boolean => {
  const [address = '', length = '', more] = String(text).split('/');
  return isIPv4(address) && /^\d{1,2}$/.test(length) && Number(length) <= 32 && more === undefined;
};
const namesIds = (value: string | undefined): boolean =>
  value === undefined || /^[a-z0-9_][\w.-]*(:[a-z0-9_][\w.-]*)?$/i.test(value);

const rules: Rule[] = [
  ['clusterName', (c) => typeof c.clusterName === 'string' && c.clusterName !== '', 'must be set'],
  ['nodeName', (c) => /^\w[\w.-]{0,252}$/.test(c.nodeName), 'must be a host name'],
  ['stateDir', (c) => isPath(c.stateDir), 'must be an absolute path'],
  ['runDir', (c) => isPath(c.runDir), 'must be an absolute path'],
  [
    'apiSocket',
    (c) => isSocket(c.apiSocket),
    `must be an absolute path of at most ${socketPathBytesMax} bytes`,
  ],
  [
    'managerSocket',
    (c) => isSocket(c.managerSocket),
    `must be an absolute path of at most ${socketPathBytesMax} bytes`,
  ],
  ['address', (c) => isIP(c.address) !== 0, 'must be an IP address'],
  ['clusterPort', (c) => isPort(c.clusterPort), 'must be a port number'],
  [
    'enginePort',
    (c) => isPort(c.enginePort) && c.enginePort !== c.clusterPort,
    'must be a port number that differs from clusterPort',
  ],
  ['cgroupParent', (c) => isPath(c.cgroupParent), 'must be an absolute cgroup path'],
  [
    'network.tag',
    (c) => /^[a-z0-9]{1,8}$/.test(c.network?.tag),
    'must be 1 to 8 lowercase letters or digits',
  ],
  ['network.linkLocalGateway', (c) => isIPv4(c.network?.linkLocalGateway), 'must be an IPv4 address'],
  [
    'network.markBase',
    (c) => Number.isInteger(c.network?.markBase) && c.network.markBase > 0 && c.network.markBase % 4096 === 0,
    'must be a multiple of 4096',
  ],
  [
    'network.siteNetworks',
    ({ network }) =>
      network?.siteNetworks === undefined ||
      (Array.isArray(network.siteNetworks) && network.siteNetworks.every(isSubnet)),
    'must be a list of IPv4 CIDRs',
  ],
  ['insecureRegistries', (c) => Array.isArray(c.insecureRegistries), 'must be a list'],
  [
    'registryMirrors',
    (c) =>
      c.registryMirrors === undefined ||
      (Array.isArray(c.registryMirrors) &&
        c.registryMirrors.every((url) => /^https?:\/\/[^/?#@]+(\/[^?#]*)?$/.test(url))),
    'must be a list of http or https URLs without user, query or fragment',
  ],
  [
    'proxies',
    (c) =>
      c.proxies === undefined ||
      (typeof c.proxies === 'object' &&
        c.proxies !== null &&
        Object.entries(c.proxies).every(
          ([name, value]) =>
            ['httpProxy', 'httpsProxy', 'noProxy'].includes(name) && typeof value === 'string',
        )),
    'may contain only httpProxy, httpsProxy and noProxy, each a string',
  ],
  [
    'usernsRemap',
    (c) => namesIds(c.usernsRemap),
    'must be "auto", "default", USER, USER:GROUP or an ID range FIRST-LAST',
  ],
  [
    'usernsPool',
    (c) => namesIds(c.usernsPool),
    'must be "default", USER, USER:GROUP or an ID range FIRST-LAST',
  ],
  [
    'logLevel',
    (c) => ['debug', 'info', 'warn', 'error'].includes(c.logLevel),
    'must be debug, info, warn or error',
  ],
  [
    'membership.kind',
    (c) => ['none', 'init', 'join'].includes(c.membership?.kind),
    'must be none, init or join',
  ],
  [
    'membership.remoteAddresses',
    (c) => c.membership?.kind !== 'join' || (c.membership.remoteAddresses?.length ?? 0) > 0,
    'must name at least one manager to join',
  ],
  [
    'membership.token',
    (c) => c.membership?.kind !== 'join' || typeof c.membership.token === 'string',
    'is required to join a cluster',
  ],
  [
    'membership.addressPools',
    (c) => c.membership?.kind !== 'init' || (c.membership.addressPools?.length ?? 0) > 0,
    'must list at least one address pool',
  ],
];

/** Reads a node's configuration, by default this machine's. `warn` is called for fields that have no effect. */
export function readNodeConfig(file?: string, warn?: (words: string) => void): NodeConfig {
  const { config, warnings } = machineNode({ file });
  const broken = rules.filter(([, holds]) => !holds(config)).map(([field, , rule]) => `${field} ${rule}`);
  if (broken.length > 0) {
    throw invalidArgument(`${file ?? settingsFile}: ${broken.join('; ')}`);
  }
  for (const words of warnings) warn?.(words);
  return config;
}
