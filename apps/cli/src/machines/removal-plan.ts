/** `enxame machine rm`: plans the removal of a machine without harming its cluster. Pure. */
import { withWarning } from '#libs/model';
import type { LastImage, Standby, VolumeHome } from '#libs/api-client';
import type { ClusterNode, MachineFacts } from './machine-facts.js';
import type { Step } from './step.js';

export interface RemovalPlan {
  problem?: string;
  steps: Step[];
}

/** `nodes` lists the cluster's nodes as seen by a manager that stays. It is undefined if no such manager was found. */
export function planRemoval(options: {
  machine: MachineFacts;
  nodes?: ClusterNode[];
  withState: boolean;
}): RemovalPlan {
  const { machine, withState } = options;
  const { host, name, node, version } = machine;
  const uninstall: Step = { do: 'uninstall', host, name, withState };
  const uninstalls =
    version === undefined ? withState && machine.leftover === 'package' : !machine.isUnpackaged;
  const away: Step[] = [
    ...(version === undefined ? [] : [{ do: 'close-ports', host, name } satisfies Step]),
    ...(uninstalls ? [uninstall] : []),
  ];
  if (machine.silentNode !== undefined) return planSilentRemoval(machine, options.nodes, away);
  if (node === undefined || node.state === 'inactive') return { steps: away };
  const leave = { do: 'leave', host, name, containers: node.containers } satisfies Step;
  const nodes = options.nodes ?? (machine.nodes?.length === 1 ? machine.nodes : undefined);
  if (nodes === undefined) return { problem: `${host}: ${missingManagerReason(machine)}`, steps: [] };
  const own = nodes.find(({ id }) => id === node.id);
  const others = nodes.filter(({ id }) => id !== node.id);
  if (own === undefined) return { steps: [leave, ...away] };
  if (others.length === 0) return { steps: [{ ...leave, isLast: true }, ...away] };
  // Use the cluster's name for the node, because volumes refer to that, and the machine may have been renamed.
  const target = { nodeId: own.id, name: own.name };
  return {
    steps: [
      ...replacement(own, others),
      { do: 'drain', ...target },
      ...(own.isManager ? [{ do: 'demote', ...target } satisfies Step] : []),
      leave,
      { do: 'forget', ...target },
      ...away,
    ],
  };
}

/**
 * Plans the removal of a node that does not respond. That needs a manager to confirm that the node is down, because it
 * may still run containers, and have the only copy of a volume.
 */
function planSilentRemoval(
  machine: MachineFacts,
  nodes: ClusterNode[] | undefined,
  away: Step[],
): RemovalPlan {
  const { host, name, silentNode, version } = machine;
  if (nodes === undefined) {
    if (away.length === 0) return { steps: [] };
    const start =
      version === undefined ? 'Install Enxame there again' : 'Start the node (see journalctl -u enxame)';
    return {
      problem: `${host}: its node is in a cluster but does not respond, and no other manager can say whether services need its volumes (managers: ${silentNode?.managers.join(', ')}). ${start}, then try again. If that cluster is gone for good, uninstall with apt on the machine`,
      steps: [],
    };
  }
  const own = nodes.filter((one) => one.name === name || one.address === silentNode?.address);
  if (own.some(({ isUp }) => isUp))
    return {
      problem: `${host}: its node does not respond, but the cluster still sees it as running. Try again in a minute`,
      steps: [],
    };
  return { steps: [...(own[0] === undefined ? [] : forgetting(own[0], nodes)), ...away] };
}

/** Says what the user must do by hand, because apt can remove only what it has installed. */
export function leftToUser(
  { host, isUnpackaged, leftover }: MachineFacts,
  withState: boolean,
): string | undefined {
  if (isUnpackaged)
    return `Enxame on ${host} was not installed from the .deb, so it stays installed, with its data. To uninstall it, run this in its unpacked tarball: ./install.sh ${withState ? '--purge' : '--remove'}`;
  if (withState && leftover === 'data')
    return `Enxame is not installed on ${host}, but a node's data is still in /var/lib/enxame. Delete it yourself`;
  return undefined;
}

export interface Standing {
  /** The node's name in its cluster. */
  name: string;
  /** `silent`: ssh works, but the node does not respond. `removed`: it has left its cluster, or was removed from it. */
  state: 'running' | 'silent' | 'unreachable' | 'removed';
}

/**
 * Returns the nodes that the machine may be, or none if the plan is refused. A machine that has left its cluster may
 * have been renamed since, so it may be any node that does not run and is the home of one of its volumes.
 */
export function standingsOf(
  machine: MachineFacts,
  { problem, steps }: RemovalPlan,
  { nodes, homes }: { nodes: readonly ClusterNode[]; homes: readonly VolumeHome[] },
): Standing[] {
  if (problem !== undefined) return [];
  const forget = steps.find((step) => step.do === 'forget');
  if (forget !== undefined)
    return [{ name: forget.name, state: machine.silentNode === undefined ? 'running' : 'silent' }];
  const homeNames = homes.flatMap(({ volume, node }) =>
    node && machine.volumes?.includes(volume) ? node : [],
  );
  return [...new Set([machine.name, ...homeNames])]
    .filter((name) => !nodes.some((node) => node.name === name && node.isUp))
    .map((name) => ({ name, state: 'removed' }));
}

/**
 * Describes the services' data that a removal would leave on the node. The services of a pinned volume would stay down,
 * so that is a problem, unless a drain hands it to a standby. Other services start again without their data.
 * An unreachable machine gets only warnings, because it may never come back.
 */
export function dataLeftOn(
  { name, state }: Standing,
  homes: readonly VolumeHome[],
  standbys: readonly Standby[],
): { problems: string[]; warnings: string[] } {
  const standbyOf = ({ volume }: VolumeHome): Standby | undefined =>
    standbys.find(({ volumes }) => volumes.includes(volume));
  const isHandedOver = (home: VolumeHome): boolean =>
    state === 'running' &&
    home.standby !== undefined &&
    ['ready', 'late'].includes(standbyOf(home)?.condition ?? '');
  const left = homes.filter(
    (home) =>
      home.hasData &&
      home.services.length > 0 &&
      !isHandedOver(home) &&
      [home, ...home.copies].some(({ node }) => node === name),
  );
  const advice = (home: VolumeHome): string => {
    const { volume, standby } = home;
    const promote = standby && withWarning(standby.command, standby);
    const move = `enxame volume move ${volume} --to NODE`;
    const start = 'Start it (see journalctl -u enxame)';
    if (state === 'removed')
      return `--purge would delete it. Leave that out, or give the data up first: ${promote ?? `enxame volume forget ${volume}`}`;
    if (state === 'unreachable')
      return `its services stay down without it. Keep the machine's disk and add the machine again with "enxame up", or ${standby === undefined ? 'see the other choices in "enxame status"' : `give up the writes since ${standby.at}: ${promote}`}`;
    if (state === 'silent' && standby !== undefined)
      return `the node does not respond. ${start}, or give up the writes since ${standby.at}: ${promote}`;
    if (state === 'silent') return `the node does not respond. ${start}, then move the volume: ${move}`;
    if (standby === undefined) return `no other node has its data. Move it first: ${move}`;
    return `its standby cannot take over (${standbyOf(home)?.reason ?? 'see enxame volume ls'}). Fix that, or move the volume first: ${move}`;
  };
  const blocks = ({ isPinned, node }: VolumeHome): boolean => isPinned && node === name;
  const usedBy = ({ volume, services }: VolumeHome): string => `volume ${volume} of ${services.join(', ')}`;
  const stranded = left.filter(blocks).map((home) => `${usedBy(home)} is on ${name}, and ${advice(home)}`);
  return {
    problems: state === 'unreachable' ? [] : stranded,
    warnings: [
      ...(state === 'unreachable' ? stranded : []),
      ...left
        .filter((home) => !blocks(home))
        .map((home) => `${usedBy(home)} has data on ${name}, which does not move with the tasks`),
      ...homes
        .filter(({ standby }) => standby?.node === name)
        .map((home) => `${usedBy(home)} loses its standby on ${name}`),
    ],
  };
}

/** Names the pinned volumes that a rebuilt machine had as its earlier node, and no longer has. */
export function volumesLostBy(
  { name, volumes = [] }: Pick<MachineFacts, 'name' | 'volumes'>,
  homes: readonly VolumeHome[],
): string[] {
  return homes
    .filter((home) => home.node === name && home.isPinned && home.hasData && home.services.length > 0)
    .filter(({ volume }) => !volumes.includes(volume))
    .map(
      ({ volume, services }) =>
        `${name} no longer has volume ${volume} of ${services.join(', ')}, whose tasks wait for it. See the choices in "enxame status"`,
    );
}

/**
 * Sorts what the removal does to services into reasons to stop and warnings. `drain` is the manager's plan
 * of a drain. A node that does not run is not drained, and keeping it would help no service.
 */
export function servicesLeftBy(
  { name, isDrained }: { name: string; isDrained: boolean },
  drain: { warnings: readonly string[]; outages?: readonly string[]; volumesLeft?: readonly string[] },
  lastImages: readonly LastImage[],
): { problems: string[]; warnings: string[] } {
  // A manager of the previous release sends no `outages`, so treat all its warnings as outages.
  const [outages, volumesLeft] = [[...(drain.outages ?? drain.warnings)], drain.volumesLeft ?? []];
  if (!isDrained) return { problems: [], warnings: outages };
  const advice = `Let these services run on another node than ${name}, or remove them, first`;
  const lost = ({ service, image }: LastImage): string =>
    `service ${service} could not start again, because only ${name} has its image. To keep the image, first run this on a manager that stays: docker pull ${image}`;
  return {
    problems: [
      ...(outages.length > 0 ? [...outages, advice] : []),
      ...lastImages.filter(({ startsItself }) => startsItself).map(lost),
    ],
    warnings: [
      // Leave out the warnings about volumes, because `dataLeftOn` reports those.
      ...drain.warnings.filter((warning) => ![...outages, ...volumesLeft].includes(warning)),
      ...lastImages.filter(({ startsItself }) => !startsItself).map(lost),
    ],
  };
}

/** Plans the removal of a machine that ssh cannot reach. `name`: its node name or cluster address. */
export function planDeadRemoval(name: string, nodes: ClusterNode[]): RemovalPlan & { node?: ClusterNode } {
  const matches = nodes.filter((one) => one.name === name || one.address === name);
  // Take the node that is down, because a machine that was reinstalled and has joined again is listed twice.
  const node = matches.find(({ isUp }) => !isUp);
  if (node === undefined) {
    const listed = nodes.map((one) => `${one.name} (${one.address})`).join(', ');
    const problem =
      matches.length > 0
        ? `cannot log in over ssh, and the cluster still sees ${name} as running. Either fix the ssh login or shut the machine down, then try again`
        : `the cluster has no node named ${name}. Its nodes are ${listed}`;
    return { problem, steps: [] };
  }
  return { node, steps: forgetting(node, nodes) };
}

function forgetting(node: ClusterNode, nodes: ClusterNode[]): Step[] {
  const target = { nodeId: node.id, name: node.name };
  const others = nodes.filter(({ id }) => id !== node.id);
  // Demote first: promoting while a dead manager still counts would raise the quorum.
  const demotion: Step[] = node.isManager ? [{ do: 'demote', ...target }] : [];
  return [...demotion, { do: 'forget', ...target }, ...replacement(node, others)];
}

/** Warns if no worker can replace a manager, so that an even number remains. */
export function managerCountWarning(
  steps: readonly Step[],
  nodes: readonly ClusterNode[],
): string | undefined {
  const count = (what: Step['do']): number => steps.filter((step) => step.do === what).length;
  const left = nodes.filter(({ isManager }) => isManager).length - count('demote') + count('promote');
  if (count('demote') === 0 || left % 2 === 1) return undefined;
  return `${left} managers will remain, which tolerate the loss of ${left === 2 ? 'none' : `only ${left / 2 - 1}`}. Add a machine with "enxame up"`;
}

/** Promotes a worker if removing a manager would leave an even number of managers. */
function replacement(removed: ClusterNode, others: ClusterNode[]): Step[] {
  const managers = others.filter(({ isManager }) => isManager).length;
  const next = others.find(({ isManager, isWell }) => !isManager && isWell);
  if (!removed.isManager || managers % 2 === 1 || next === undefined) return [];
  return [{ do: 'promote', nodeId: next.id, name: next.name }];
}

/** Explains why no other manager can remove the node from the cluster. */
function missingManagerReason({ node, nodes }: MachineFacts): string {
  const others = nodes?.filter(({ id }) => id !== node?.id) ?? [];
  if (node?.isManager !== true || others.some(({ isManager }) => isManager))
    return `cannot reach a manager that can remove this machine from the cluster (managers: ${node?.managers.join(', ')})`;
  const next = others.find(({ isWell }) => isWell)?.name ?? 'NODE';
  return `this machine is the only manager. Promote another node first: docker node promote ${next}`;
}
