/** Per-interface driver options, from `--network name=NET,driver-opt=...` and `--driver-opt`. Pure. */
import { interfaceIndexOf, invalidArgument, type ContainerInterface } from '#libs/model';
import { devicePattern } from './network-options.js';

const prefix = 'com.docker.network.endpoint.';
const sysctlsOption = `${prefix}sysctls`;
const nameOption = `${prefix}ifname`;

/** Throws for an invalid value. Unknown options are ignored, as in Docker. */
export function checkEndpointOptions(options: Readonly<Record<string, string>>): void {
  const name = options[nameOption];
  if (name && (!devicePattern.test(name) || name === 'lo'))
    throw invalidArgument(`invalid ${nameOption}: "${name}" is not allowed as an interface name`);
  sysctlsOf(options, 'eth0');
}

/** Returns the interface with the options applied. */
export function withOptions(
  link: ContainerInterface,
  options: Readonly<Record<string, string>> | undefined,
): ContainerInterface {
  if (options === undefined) return link;
  const name = options[nameOption] || link.name;
  const sysctls = sysctlsOf(options, name);
  return {
    ...link,
    ...(name === link.name ? {} : { name, index: interfaceIndexOf(link) }),
    driverOptions: options,
    ...(Object.keys(sysctls).length === 0 ? {} : { sysctls }),
  };
}

/** Parses `net.ipv4.conf.IFNAME.log_martians=1,...`, replacing IFNAME with the interface's actual name. */
function sysctlsOf(options: Readonly<Record<string, string>>, name: string): Record<string, string> {
  const entries = (options[sysctlsOption] ?? '').split(',').filter((entry) => entry !== '');
  return Object.fromEntries(
    entries.map((entry) => {
      // Match case-insensitively, because the CLI lowercases the option.
      const [, kind, file, value] = /^net\.((?:ipv4|ipv6|mpls)\.\w+)\.IFNAME\.(\w+)=(.+)$/i.exec(entry) ?? [];
      if (kind === undefined || value === undefined)
        throw invalidArgument(
          `invalid ${sysctlsOption}: "${entry}" must be a per-interface sysctl, such as net.ipv4.conf.IFNAME.log_martians=1 (write IFNAME literally)`,
        );
      return [`net/${kind.replace('.', '/')}/${name}/${file}`, value];
    }),
  );
}
