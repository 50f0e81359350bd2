/**
 * Hides values in services, tasks, containers, networks and volumes from roles below deployer. This is an allowlist:
 * text in an unlisted field is hidden, so a field that is added later cannot leak a password. Pure.
 */
import { hostConfigLabel } from '#libs/model';
import { hasRole, type Access } from './access.js';

export const hidden = '<hidden>';

const words = (...lines: string[]): ReadonlySet<string> => new Set(lines.join(' ').split(' '));

/** These fields are shown with their entire contents. Numbers and booleans are always shown. */
const shownFields = words(
  'ID Id Name Names Type Created CreatedAt UpdatedAt Driver Scope Warnings message',
  // Services and tasks
  'Mode UpdateConfig RollbackConfig EndpointSpec Endpoint UpdateStatus JobStatus Resources RestartPolicy Placement',
  'Runtime Image Command Args Hostname Dir User Groups Privileges StopSignal Healthcheck Hosts DNSConfig Secrets',
  'Configs Isolation Sysctls CapabilityAdd CapabilityDrop Ulimits Aliases name remote privileges',
  'ServiceID NodeID Status DesiredState Addresses GenericResources',
  // Mounts and volumes
  'Source Target Destination Consistency Propagation Subpath BindOptions TmpfsOptions ImageOptions Mountpoint',
  // Containers
  'Path ImageID ResolvConfPath HostnamePath HostsPath LogPath Platform AppArmorProfile ExecIDs GraphDriver',
  'Error StartedAt FinishedAt Start End Domainname Cmd Entrypoint Shell WorkingDir Ports',
  'Binds NetworkMode PortBindings CapAdd CapDrop CgroupnsMode CgroupParent CpusetCpus CpusetMems Devices',
  'DeviceRequests DeviceCgroupRules Dns DnsOptions DnsSearch ExtraHosts GroupAdd IpcMode PidMode UTSMode',
  'UsernsMode SecurityOpt Tmpfs MaskedPaths ReadonlyPaths',
  // Networks
  'SandboxID SandboxKey NetworkID EndpointID IPAMConfig MacAddress IPAddress GlobalIPv6Address Gateway',
  'IPv6Gateway DNSNames Subnet IPRange AuxiliaryAddresses ConfigFrom',
);

/** These fields are filtered recursively: each nested field is checked separately. */
const openedFields = words(
  'Spec PreviousSpec TaskTemplate ContainerSpec PluginSpec LogDriver Mounts VolumeOptions DriverConfig Volumes',
  'Networks NetworksAttachments Network DriverConfiguration DriverState IPAM IPAMOptions',
  'State Health Log Config HostConfig LogConfig NetworkSettings',
);

export function seesValues(access: Access): boolean {
  return hasRole(access, 'deployer');
}

/** Returns true if the caller may see a container's output, including that of its health check. */
export function seesOutput(access: Access): boolean {
  return hasRole(access, 'operator');
}

/** The document as this caller may see it. It keeps its shape, and variables and options keep their names. */
export function shownTo<T>(access: Access, document: T): T {
  return seesValues(access) ? document : (open(access, document, '') as T);
}

function open(access: Access, value: unknown, key: string): unknown {
  return mapMembers(value, (member, name) => {
    // A container's `Networks` is a map by name.
    if (Array.isArray(value) || key === 'Networks') return open(access, member, '');
    if (shownFields.has(name) || (name === 'Output' && seesOutput(access))) return member;
    // A plugin's spec has `env`.
    if (name.toLowerCase() === 'env')
      return mapMembers(member, (line) => String(line).replace(/=.*/s, `=${hidden}`));
    // Hide the host config label and a log driver's `Config`, because both hold driver options.
    if (name === 'Labels')
      return mapMembers(member, (text, label) => (label === hostConfigLabel ? hidden : text));
    return openedFields.has(name) && key !== 'LogConfig' ? open(access, member, name) : hide(member);
  });
}

function hide(value: unknown): unknown {
  return typeof value === 'string' && value !== '' ? hidden : mapMembers(value, hide);
}

function mapMembers(value: unknown, change: (member: unknown, name: string) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => change(item, ''));
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, change(member, name)]));
}
