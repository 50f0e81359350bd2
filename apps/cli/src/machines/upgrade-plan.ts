/** `enxame upgrade`: plans the order in which nodes are upgraded, and finds what prevents it. Pure. */
import type { ClusterNode, MachineFacts } from './machine-facts.js';
import type { Step } from './step.js';

export interface Member {
  node: ClusterNode;
  /** The machine's facts, or the reason why it is unreachable. */
  machine: MachineFacts | string;
}

export interface Target {
  version: string;
  /** Output of `enxame --version`, where that is known. */
  build: string;
  /** Returns the package for an architecture, if this computer has it. */
  packageFor(architecture: string): { file: string; sum: string } | undefined;
}

export interface UpgradePlan {
  /** Reasons why the plan cannot run. */
  problems: string[];
  steps: Extract<Step, { do: 'install' }>[];
}

export function planUpgrade(
  members: readonly Member[],
  target: Target,
  homes: readonly string[] = [],
): UpgradePlan {
  const ordered = [...members].sort(
    (a, b) => rank(a.node, homes) - rank(b.node, homes) || byName(a.node, b.node),
  );
  const ends = ordered.map((member) => stepOf(member, target));
  const problems = ends.filter((end) => typeof end === 'string');
  if (problems.length > 0) return { problems, steps: [] };
  return { problems, steps: ends.filter((end) => end !== undefined && typeof end !== 'string') };
}

/**
 * Order of upgrades. Broken nodes come first: they have nothing to lose, and their version may be the cause. The leader
 * comes last, so that it hands over only once, to a manager of the new version. Just before it come the `homes` of
 * volumes that fail over by themselves, so that a version that does not start is first tried elsewhere.
 */
function rank({ name, isUp, isManager, isLeader }: ClusterNode, homes: readonly string[]): number {
  if (!isUp) return 0;
  if (isLeader) return 4;
  return homes.includes(name) ? 3 : isManager ? 2 : 1;
}

export function byName(a: ClusterNode, b: ClusterNode): number {
  return a.name.localeCompare(b.name, 'en', { numeric: true });
}

function stepOf(
  { node, machine }: Member,
  target: Target,
): UpgradePlan['steps'][number] | string | undefined {
  if (typeof machine === 'string')
    return `${node.name}: ${machine}\n  If the machine's ssh address is not ${node.address}, pass the correct address: enxame upgrade USER@HOST`;
  if (hasTarget(machine, target)) {
    if (node.isUp) return undefined;
    // If the node does not respond, install again. That finishes a failed installation, and starts a daemon that has
    // given up.
    if (machine.node !== undefined)
      return `${machine.name} already has Enxame ${target.version} but is not healthy. Run "enxame status" to see why`;
  }
  const step = installationOf(machine, target);
  return typeof step !== 'string' && node.isLeader ? { ...step, leads: true } : step;
}

/** Returns the step that installs the target on the machine, or the reason why there is none. */
export function installationOf(machine: MachineFacts, target: Target): UpgradePlan['steps'][number] | string {
  const { host, name, version, architecture } = machine;
  const found = target.packageFor(architecture);
  if (!machine.hasApt)
    return `${name}: apt is not available. Install Enxame from the tarball on the machine, then run this command again`;
  if (found === undefined && machine.kept?.includes(target.version) !== true)
    return `${name}: cannot find enxame_${target.version}_${architecture}.deb on this computer or on ${name}. Pass the package's path with --package FILE`;
  return {
    do: 'install',
    host,
    name,
    version: target.version,
    ...(found === undefined ? {} : { file: found.file }),
    ...(version === undefined ? {} : { from: version }),
  };
}

/**
 * Whether the machine already has the target version. Builds between two releases have the same version, so package
 * checksums are compared if both are known.
 */
export function hasTarget({ version, packageSum, architecture }: MachineFacts, target: Target): boolean {
  const sum = target.packageFor(architecture)?.sum;
  if (packageSum !== undefined && sum !== undefined) return packageSum === sum;
  return version === target.build || (sum === undefined && releaseOf(version) === target.version);
}

/**
 * Warns of what autolock means for an upgrade. A locked manager renews no leases and sends no changes to standbys,
 * although its databases go on writing.
 */
export function autolockWarnings(
  members: readonly Member[],
  standbys: readonly { volumes: string[]; home?: string; isAutomatic?: boolean }[],
): string[] {
  const atRisk = standbys.filter(
    ({ home, isAutomatic }) =>
      isAutomatic !== undefined && members.some(({ node }) => node.isManager && node.name === home),
  );
  return [
    'autolock is on. Run "docker swarm unlock" on each manager as soon as it is upgraded.',
    ...atRisk.map(
      ({ volumes, home }) =>
        `if ${home} stays locked for a minute, the standby of ${volumes.join(', ')} takes over, and the writes of that time are lost. To avoid that, first set the label enxame.failover=manual.`,
    ),
  ];
}

export const takeoverWarning = (homes: readonly string[]): string =>
  `if the daemon of ${homes.join(' or ')} stays away for a minute, the services with automatic failover there are stopped, their standbys take over, and the writes of that time are lost. With the label enxame.failover=manual, they lose no writes, but are unreachable until it returns.`;

export function releaseOf(version: string | undefined): string | undefined {
  return version?.replace(/\+.*/, '');
}

/** Compares only the numbers, so all builds of a version are equally old. */
export function isOlder(version: string, than: string): boolean {
  const numbersOf = (text: string): string => text.replace(/[^\d.].*/, '');
  return numbersOf(version).localeCompare(numbersOf(than), 'en', { numeric: true }) < 0;
}

/**
 * Returns the reasons why managers must not be downgraded to this version: they would exit on reading data that the
 * cluster has stored.
 */
export function downgradeProblems(
  features: readonly { name: string; since: string; used: boolean }[],
  version: string,
): string[] {
  const problems = features
    .filter(({ used, since }) => used && isOlder(version, since))
    .map(
      ({ name, since }) =>
        `cannot downgrade to ${version}: this cluster stores data for the ${name} feature, which needs Enxame ${since} or newer`,
    );
  return [...new Set(problems)];
}
