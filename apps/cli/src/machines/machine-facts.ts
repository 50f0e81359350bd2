/** Facts about a machine, collected before anything is changed on it. */
import type { DockerNode } from '#libs/api-client';
import { publicApiPort, trafficEncryptionOf, type SwarmSpec, type TrafficEncryption } from '#libs/model';
import { underlayPrefix } from '../dev/layout.js';
import type { Machine } from './machine.js';
import { listFirewalls, manualFirewallIn, type ManualFirewall } from './manual-firewall.js';

/** Ports on which nodes reach each other. All encrypted traffic uses 2378/udp. */
export const clusterPorts = ['2377/tcp', '2378/tcp', '2378/udp', '4789/udp'] as const;
/** The port on which managers accept API tokens. Nothing listens on it until the first token exists. */
export const apiPort = `${publicApiPort}/tcp`;

/** Where machines keep the packages that they were installed from. */
export const packageFolder = '/var/cache/enxame';

export interface MachineFacts {
  /** Address as the user typed it. */
  host: string;
  name: string;
  system: string;
  /** Debian's name of the architecture: amd64, arm64. */
  architecture: string;
  kernel: string;
  cgroups: string;
  /** The glibc version, such as `2.36`. Empty without glibc. */
  libc: string;
  hasSystemd: boolean;
  hasApt: boolean;
  /** Whether the kernel supports WireGuard. */
  hasWireGuard: boolean;
  /** Source address of the default route; empty without one. */
  address: string;
  /** The destination networks in the machine's routing table, except the default route. */
  networks: string[];
  firewall?: { kind: 'ufw' | 'firewalld'; closedPorts: string[] };
  /** Set if the machine has neither ufw nor firewalld, but other rules block some of the cluster's ports. */
  manualFirewall?: ManualFirewall;
  /** The cluster's TCP ports that are in use, each with its program: `2377 dockerd`. */
  takenPorts: string[];
  /** The login user, if that is neither root nor in the docker group. */
  userWithoutDocker?: string;
  /** The installed version of Enxame. Undefined if it is not installed. */
  version?: string;
  /** Enxame is installed, but not by dpkg: it came from the tarball or from npm. */
  isUnpackaged?: true;
  /** What an uninstalled Enxame has left: a package that can still be purged, or only a node's data. */
  leftover?: 'package' | 'data';
  /** The SHA-256 of the installed package, if `enxame up` or `enxame upgrade` installed it. */
  packageSum?: string;
  /** The versions whose packages the machine keeps for rollbacks. */
  kept?: string[];
  /** The local volumes in the node's data directory, also if the node does not run. */
  volumes?: string[];
  /** Undefined if no node responds on the machine. */
  node?: NodeFacts;
  /** Set if no node responds, but its files say that it is in a cluster. */
  silentNode?: Pick<NodeFacts, 'address' | 'managers'>;
  /** All nodes of the cluster. Set only if the machine is a manager. */
  nodes?: ClusterNode[];
}

export interface NodeFacts {
  /** Docker's LocalNodeState. */
  state: string;
  id: string;
  isManager: boolean;
  address: string;
  /** The managers' addresses, as `host:port`. */
  managers: string[];
  containers: number;
  /** The setting for encrypting traffic between nodes. Set only if the node is a manager. */
  encryption?: TrafficEncryption;
  /** A restart locks a manager. Set only if the node is a manager. */
  hasAutolock?: true;
}

export interface ClusterNode {
  id: string;
  name: string;
  address: string;
  isManager: boolean;
  isLeader: boolean;
  /** The node's agent has a session. A manager must also be reachable by the other managers. */
  isUp: boolean;
  /** The node's agent has a session, and the node accepts new tasks. */
  isWell: boolean;
}

/** The script that inspects a machine. It prints `name=value` lines and changes nothing. */
const question = `
say() { printf '%s=%s\\n' "$1" "$2"; }
has() { command -v "$1" > /dev/null 2>&1; }
PATH=$PATH:/usr/sbin:/sbin
say name "$(cat /proc/sys/kernel/hostname)"
say system "$(. /etc/os-release 2> /dev/null; echo "$PRETTY_NAME")"
say architecture "$(dpkg --print-architecture 2> /dev/null || uname -m)"
say kernel "$(uname -r)"
say libc "$(getconf GNU_LIBC_VERSION 2> /dev/null | cut -d' ' -f2)"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then say cgroups v2; else say cgroups v1; fi
if [ -d /run/systemd/system ]; then say systemd yes; fi
if has apt-get; then say apt yes; fi
if [ -e /sys/module/wireguard ] || modinfo wireguard > /dev/null 2>&1; then say wireguard yes; fi
# Asks the routing table alone.
say address "$(ip -4 route get 198.51.100.1 2> /dev/null | sed -n 's/.* src \\([0-9.]*\\).*/\\1/p')"
say networks "$(ip -4 route show 2> /dev/null | sed -n 's/^\\([0-9.]*\\/[0-9]*\\) .*/\\1/p' | tr '\\n' ' ')"
# A local cluster has these ports only on its own address, where they are not in the node's way.
say taken "$(ss -Hlntp 2> /dev/null | grep -v ' ${underlayPrefix}\\.[0-9]*\\.1:' | sed -n 's/.*:\\(2377\\|2378\\) .*users:(("\\([^"]*\\)".*/\\1 \\2/p' | tr '\\n' ,)"
closed=
if has ufw && ufw status | grep -q '^Status: active'; then
  say firewall ufw
  for port in ${clusterPorts.join(' ')} ${apiPort}; do
    ufw status | grep -q "^$port  *ALLOW.*Anywhere" || closed="$closed $port"
  done
elif has firewall-cmd && firewall-cmd -q --state; then
  say firewall firewalld
  for port in ${clusterPorts.join(' ')} ${apiPort}; do firewall-cmd -q --query-port="$port" || closed="$closed $port"; done
else
  ${listFirewalls}
fi
say closed "$closed"
if [ "\${SUDO_USER:-root}" != root ] && ! id -nG -- "$SUDO_USER" | tr ' ' '\\n' | grep -qx docker; then say user "$SUDO_USER"; fi
say dpkg "$(dpkg-query -W -f '\${db:Status-Status}' enxame 2> /dev/null)"
if [ -e /var/lib/enxame/engine-id ]; then say data yes; fi
# The node's addresses are read from its file, because neither the node nor its configuration may work.
root_in() { sed -n 's/.*"data-root" *: *"\\([^"]*\\)".*/\\1/p' "$1" 2> /dev/null; }
for root in "$(root_in /etc/enxame/config.json)" "$(root_in /etc/docker/daemon.json)/enxame" /var/lib/enxame; do
  [ -f "$root/engine-id" ] || [ -f "$root/swarm.json" ] || continue
  say volumes "$(ls "$root/volumes" 2> /dev/null | tr '\\n' ' ')"
  [ -f "$root/swarm.json" ] || break
  say advertised "$(sed -n 's/^  "address": "\\(.*\\)".*/\\1/p' "$root/swarm.json")"
  say managers "$(sed -n 's/^    *"address": "\\(.*\\)".*/\\1/p' "$root/swarm.json" | tr '\\n' ' ')"
  break
done
if has enxame; then
  say version "$(enxame --version)"
  say package "$(cat ${packageFolder}/installed 2> /dev/null)"
  say kept "$(ls ${packageFolder} 2> /dev/null | sed -n 's/^enxame_\\([^_]*\\)_.*deb$/\\1/p' | tr '\\n' ' ')"
  say info "$(enxame engine GET /info 2> /dev/null)"
  say nodes "$(enxame engine GET /nodes 2> /dev/null)"
fi
`;

export async function inspectMachine(machine: Machine): Promise<MachineFacts> {
  return factsIn(machine.host, await machine.run(question));
}

interface Info {
  ContainersRunning: number;
  Swarm: {
    LocalNodeState: string;
    NodeID: string;
    NodeAddr: string;
    ControlAvailable: boolean;
    RemoteManagers: { Addr: string }[] | null;
    Cluster?: { Spec: Pick<SwarmSpec, 'EncryptionConfig'> };
  };
}

/** Parses `answer`, the output of the `question` script. */
export function factsIn(host: string, answer: string): MachineFacts {
  const values = new Map(
    answer.split('\n').map((line) => {
      const end = line.indexOf('=');
      return [line.slice(0, end), line.slice(end + 1).trim()];
    }),
  );
  const value = (name: string): string => values.get(name) ?? '';
  const words = (name: string): string[] =>
    value(name)
      .split(/[ ,]+(?=\d|$)/)
      .filter(Boolean);
  const firewall = value('firewall');
  const manualFirewall = manualFirewallIn(value, clusterPorts);
  // Use the recorded checksum only if its version is still installed, because a user may have installed another by
  // hand.
  const [packageOf, packageSum] = value('package').split(' ');
  const kept = words('kept');
  const managers = value('managers').split(' ').filter(Boolean);
  const info = value('info') === '' ? undefined : (JSON.parse(value('info')) as Info);
  const nodes = value('nodes') === '' ? undefined : (JSON.parse(value('nodes')) as DockerNode[]);
  return {
    host,
    name: value('name'),
    system: value('system'),
    architecture: debianNames[value('architecture')] ?? value('architecture'),
    kernel: value('kernel'),
    cgroups: value('cgroups'),
    libc: value('libc'),
    hasSystemd: values.has('systemd'),
    hasApt: values.has('apt'),
    hasWireGuard: values.has('wireguard'),
    address: value('address'),
    networks: words('networks'),
    ...(firewall === 'ufw' || firewall === 'firewalld'
      ? { firewall: { kind: firewall, closedPorts: words('closed') } }
      : {}),
    ...(manualFirewall === undefined ? {} : { manualFirewall }),
    takenPorts: words('taken'),
    ...(value('user') === '' ? {} : { userWithoutDocker: value('user') }),
    ...(value('version') === '' ? {} : { version: value('version') }),
    ...installationIn(value),
    ...(packageSum === undefined || packageOf !== value('version') ? {} : { packageSum }),
    ...(value('volumes') === '' ? {} : { volumes: value('volumes').split(' ') }),
    ...(kept.length === 0 ? {} : { kept }),
    ...(info === undefined ? {} : { node: nodeIn(info) }),
    ...(info === undefined && managers.length > 0
      ? { silentNode: { address: value('advertised'), managers } }
      : {}),
    ...(nodes === undefined ? {} : { nodes: nodes.map(clusterNode) }),
  };
}

function installationIn(value: (name: string) => string): Pick<MachineFacts, 'isUnpackaged' | 'leftover'> {
  const isKnownToDpkg = !['', 'not-installed'].includes(value('dpkg'));
  if (value('version') !== '')
    return isKnownToDpkg && value('dpkg') !== 'config-files' ? {} : { isUnpackaged: true };
  if (isKnownToDpkg) return { leftover: 'package' };
  return value('data') === '' ? {} : { leftover: 'data' };
}

const debianNames: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

function nodeIn({ ContainersRunning, Swarm }: Info): NodeFacts {
  return {
    state: Swarm.LocalNodeState,
    id: Swarm.NodeID,
    isManager: Swarm.ControlAvailable,
    address: Swarm.NodeAddr,
    managers: (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr),
    containers: ContainersRunning,
    ...(Swarm.Cluster?.Spec.EncryptionConfig?.AutoLockManagers ? { hasAutolock: true } : {}),
    ...(Swarm.Cluster === undefined ? {} : { encryption: trafficEncryptionOf({ spec: Swarm.Cluster.Spec }) }),
  };
}

function clusterNode({ ID, Spec, Description, Status, ManagerStatus }: DockerNode): ClusterNode {
  const isUp = Status.State === 'ready' && ManagerStatus?.Reachability !== 'unreachable';
  return {
    id: ID,
    name: Description.Hostname,
    address: Status.Addr,
    isManager: ManagerStatus !== undefined,
    isLeader: ManagerStatus?.Leader === true,
    isUp,
    isWell: Status.State === 'ready' && Spec.Availability === 'active',
  };
}
