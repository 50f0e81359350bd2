/** `enxame up`: plans the steps that join these machines into one cluster. Pure. */
import { isPublicAddress, type TrafficEncryption } from '#libs/model';
import { chooseAddressPool, overlap, parsePrefix } from '#libs/network';
import { apiPort, clusterPorts, type ClusterNode, type MachineFacts } from './machine-facts.js';
import { hostNameOf } from './machine.js';
import { closedPortsProblem } from './manual-firewall.js';
import type { Step } from './step.js';

export interface GrowthRequest {
  /** Machines that the user named. */
  machines: MachineFacts[];
  /** A manager of the cluster to join, if none of the machines is one. */
  known?: MachineFacts;
  version: string;
  /** Defaults to the cluster's current setting, or to `auto` for a new cluster. */
  encryption?: TrafficEncryption;
  /** The package's file for an architecture. */
  packageFor(architecture: string): string | undefined;
}

export interface GrowthPlan {
  /** Reasons why the plan cannot run. */
  problems: string[];
  steps: Step[];
}

const kernelMin = [5, 14] as const;
const libcMin = [2, 34] as const;

export function planGrowth(request: GrowthRequest): GrowthPlan {
  const { machines, known } = request;
  const manager = machines.find(isManager) ?? known;
  const earlier = (manager?.nodes ?? []).filter((node) => machines.some((machine) => wasOn(machine, node)));
  const members = (manager?.nodes ?? []).filter((node) => !earlier.includes(node));
  const memberIds = new Set(members.map(({ id }) => id));
  const isMember = ({ node }: MachineFacts): boolean => node !== undefined && memberIds.has(node.id);
  const present = manager === undefined ? undefined : (manager.node?.encryption ?? 'off');
  const encryption = request.encryption ?? present ?? 'auto';
  const problems = machines.flatMap((machine) => [
    ...unmetRequirements(machine, request),
    ...(encryption === 'on' && !machine.hasWireGuard
      ? [`${machine.host}: --encryption on needs WireGuard, which is missing from the machine's kernel`]
      : []),
    ...(isMember(machine) ? [] : occupied(machine, manager)),
  ]);
  const doubles = machines.filter(
    ({ name }, place) => machines.findIndex((one) => one.name === name) < place,
  );
  problems.push(
    ...doubles.map(
      ({ host, name }) =>
        `${host}: another machine has the same host name, ${name}. Rename one of the machines with hostnamectl`,
    ),
  );
  if (problems.length > 0) return { problems, steps: [] };

  const joining = machines.filter((machine) => !isMember(machine));
  const [first] = joining;
  const begins = manager === undefined && first !== undefined ? [begin(first, request)] : [];
  const others = begins.length === 0 ? joining : joining.slice(1);
  const door = (manager ?? first)?.host;
  const wanted = { machines, encryption, ...(door === undefined ? {} : { door }) };
  const roles = rolesOf({ members, begins: begins.length, joining: others.length });
  const workers = others.slice(roles.joiningManagers);
  const blocked = (others.length === 0 ? [] : joining).flatMap((machine) => {
    if (machine.manualFirewall === undefined) return [];
    // The `spare` ports may stay closed: `enxame up` opens them in advance where it can, but the cluster works without
    // them.
    const needed = neededPorts(machine, wanted);
    const spare = [
      ...(needed === clusterPorts ? ['2378/udp'] : []),
      ...(workers.includes(machine) ? ['2377/tcp'] : []),
    ];
    return closedPortsProblem(
      machine.host,
      machine.manualFirewall,
      needed.filter((port) => !spare.includes(port)),
    );
  });
  if (blocked.length > 0) return { problems: blocked, steps: [] };
  const willManage = (machine: MachineFacts): boolean =>
    isMember(machine)
      ? isManager(machine) || roles.promoted.some(({ id }) => id === machine.node?.id)
      : !workers.includes(machine);
  return {
    problems: [],
    steps: [
      ...machines.flatMap((machine) =>
        prepare(machine, request, portsOf(machine, wanted, willManage(machine))),
      ),
      ...begins,
      ...earlier.flatMap(({ id: nodeId, name, isManager }): Step[] => [
        ...(isManager ? [{ do: 'demote', nodeId, name } as const] : []),
        { do: 'forget', nodeId, name, isEarlier: true },
      ]),
      ...others.map(({ host, name }, place): Step => {
        return { do: 'join', host, name, as: place < roles.joiningManagers ? 'manager' : 'worker' };
      }),
      ...roles.promoted.map(({ id, name }): Step => ({ do: 'promote', nodeId: id, name })),
      ...(manager === undefined || encryption === present
        ? []
        : [{ do: 'encrypt', name: manager.name, encryption } as const]),
    ],
  };
}

/** True if the node ran on this machine before the machine was rebuilt or left the cluster. It can never come back. */
function wasOn(machine: MachineFacts, node: ClusterNode): boolean {
  const isInNoCluster =
    machine.silentNode === undefined && (machine.node?.state ?? 'inactive') === 'inactive';
  const hasAddress = [machine.address, hostNameOf(machine.host)].includes(node.address);
  return isInNoCluster && !node.isUp && node.name === machine.name && hasAddress;
}

export const isManager = ({ node }: MachineFacts): boolean => node?.state === 'active' && node.isManager;

/** 3 managers tolerate one failure and 5 tolerate two. An even number adds nothing. */
export function managersWanted(nodes: number): number {
  return nodes < 3 ? 1 : nodes < 7 ? 3 : 5;
}

function rolesOf({ members, begins, joining }: { members: ClusterNode[]; begins: number; joining: number }): {
  joiningManagers: number;
  promoted: ClusterNode[];
} {
  if (joining === 0) return { joiningManagers: 0, promoted: [] };
  const present = members.filter((node) => node.isManager).length + begins;
  const missing = Math.max(managersWanted(members.length + begins + joining) - present, 0);
  const joiningManagers = Math.min(missing, joining);
  const candidates = members.filter((node) => !node.isManager && node.isWell);
  const promoted = candidates.slice(0, missing - joiningManagers);
  const isEven = (present + joiningManagers + promoted.length) % 2 === 0;
  return { joiningManagers: isEven ? Math.max(joiningManagers - 1, 0) : joiningManagers, promoted };
}

function unmetRequirements(machine: MachineFacts, request: GrowthRequest): string[] {
  const { host, kernel, libc, architecture, hasApt, hasSystemd, node } = machine;
  if (node !== undefined) return [];
  const problems = [];
  if (!isAtLeast(kernel, kernelMin))
    problems.push(`Enxame needs Linux ${kernelMin.join('.')} or newer, but the machine has ${kernel}`);
  if (!isAtLeast(libc, libcMin))
    problems.push(
      `Enxame needs glibc ${libcMin.join('.')} or newer, but the machine has ${libc || 'no glibc'}`,
    );
  if (!hasSystemd) problems.push('systemd is not running');
  if (!hasApt)
    problems.push(
      'apt is not available. Install Enxame from the tarball on the machine, then run this command again',
    );
  else if (request.packageFor(architecture) === undefined)
    problems.push(
      `cannot find enxame_${request.version}_${architecture}.deb in this directory or ~/.cache/enxame. Build the package with "npm run package", or pass its path with --package FILE`,
    );
  return problems.map((problem) => `${host}: ${problem}`);
}

function isAtLeast(version: string, [major, minor]: readonly [number, number]): boolean {
  const [ownMajor = 0, ownMinor = 0] = version.split(/[.-]/).map(Number);
  return ownMajor > major || (ownMajor === major && ownMinor >= minor);
}

/**
 * Returns the problems of a machine that belongs to another cluster, or whose cluster ports are in use by another
 * program.
 */
function occupied({ host, node, takenPorts }: MachineFacts, manager: MachineFacts | undefined): string[] {
  if (node !== undefined && node.state !== 'inactive') {
    const whose =
      manager === undefined ? "a cluster, but you listed none of that cluster's managers" : 'another cluster';
    return [
      `${host}: already belongs to ${whose}. Remove the machine with "enxame machine rm ${host}", or add one of that cluster's managers to this command`,
    ];
  }
  return takenPorts.map((taken) => {
    const [port, program] = taken.split(' ');
    const fix = program === 'dockerd' ? '. Run "docker swarm leave" on the machine first' : '';
    return `${host}: port ${port} is in use by ${program}${fix}`;
  });
}

/**
 * The ports to open in the machine's firewall. If all of its traffic is encrypted, one UDP port is enough; only `door`, the
 * manager through which machines join, needs another. Traffic to a public address is encrypted if every machine has WireGuard.
 */
function neededPorts(
  { address, host }: MachineFacts,
  { machines, encryption, door }: { machines: MachineFacts[]; encryption: TrafficEncryption; door?: string },
): readonly string[] {
  const canAll = machines.every(({ hasWireGuard }) => hasWireGuard);
  const isEncrypted = encryption === 'on' || (encryption === 'auto' && isPublicAddress(address) && canAll);
  return isEncrypted ? ['2378/udp', ...(host === door ? ['2377/tcp'] : [])] : clusterPorts;
}

function portsOf(
  machine: MachineFacts,
  cluster: Parameters<typeof neededPorts>[1],
  manages: boolean,
): string[] {
  const ofCluster = neededPorts(machine, cluster);
  // Open the API port on workers too, like 2377/tcp, because they may be promoted later. Skip it on workers that expose
  // only WireGuard.
  const needed = manages || ofCluster === clusterPorts ? [...ofCluster, apiPort] : ofCluster;
  return (machine.firewall?.closedPorts ?? []).filter((port) => needed.includes(port));
}

function prepare(
  { host, name, node, architecture, firewall, userWithoutDocker }: MachineFacts,
  request: GrowthRequest,
  ports: string[],
): Step[] {
  const steps: Step[] = [];
  if (firewall !== undefined && ports.length > 0)
    steps.push({ do: 'open-ports', host, name, firewall: firewall.kind, ports });
  if (node === undefined) {
    const file = request.packageFor(architecture) ?? '';
    steps.push({ do: 'install', host, name, version: request.version, file });
  }
  if (userWithoutDocker !== undefined) steps.push({ do: 'add-user', host, name, user: userWithoutDocker });
  return steps;
}

function begin({ host, name }: MachineFacts, { machines, encryption }: GrowthRequest): Step {
  const pool = addressPoolBeside(machines.flatMap((machine) => machine.networks));
  return { do: 'begin', host, name, ...pool, ...(encryption === undefined ? {} : { encryption }) };
}

/**
 * Chooses an address pool that does not overlap the machines' networks. Returns an empty object if Docker's default
 * pool is free. `instead` is the network that overlaps the default pool.
 */
function addressPoolBeside(networks: readonly string[]): { addressPool?: string; instead?: string } {
  const overlapping = (pool: string): string | undefined =>
    networks.find((network) => {
      const [one, other] = [parsePrefix(pool), parsePrefix(network)];
      return one !== undefined && other !== undefined && overlap(one, other);
    });
  const usual = chooseAddressPool(() => true);
  const instead = overlapping(usual);
  const addressPool = chooseAddressPool((pool) => overlapping(pool) === undefined);
  return instead === undefined || addressPool === usual ? {} : { addressPool, instead };
}
