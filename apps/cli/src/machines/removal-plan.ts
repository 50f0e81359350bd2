/** `enxame machine rm`: plans the removal of a machine without harming its cluster. Pure. */
import type { VolumeHome } from '#libs/api-client';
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
  if (version === undefined) return { steps: withState && machine.leftover === 'package' ? [uninstall] : [] };
  const away: Step[] = [{ do: 'close-ports', host, name }, ...(machine.isUnpackaged ? [] : [uninstall])];
  if (node === undefined || node.state === 'inactive') return { steps: away };
  const leave: Step = { do: 'leave', host, name, containers: node.containers };
  const nodes = options.nodes ?? (machine.nodes?.length === 1 ? machine.nodes : undefined);
  if (nodes === undefined) return { problem: `${host}: ${missingManagerReason(machine)}`, steps: [] };
  const own = nodes.find(({ id }) => id === node.id);
  const others = nodes.filter(({ id }) => id !== node.id);
  if (others.length === 0 || own === undefined) return { steps: [leave, ...away] };
  return {
    steps: [
      ...replacement(own, others),
      { do: 'drain', nodeId: own.id, name },
      ...(own.isManager ? [{ do: 'demote', nodeId: own.id, name } satisfies Step] : []),
      leave,
      { do: 'forget', nodeId: own.id, name },
      ...away,
    ],
  };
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

/**
 * Describes the services' data that a drain would leave on the node. The services of a pinned volume would stay down,
 * so that is a problem. Other services start again without their data.
 */
export function dataLeftOn(
  name: string,
  homes: readonly VolumeHome[],
): { problems: string[]; warnings: string[] } {
  const left = homes.filter(
    ({ node, copies, hasData, services, standby }) =>
      hasData && services.length > 0 && !standby && [node, ...copies.map((copy) => copy.node)].includes(name),
  );
  const blocks = ({ isPinned, node }: VolumeHome): boolean => isPinned && node === name;
  const usedBy = ({ volume, services }: VolumeHome): string => `volume ${volume} of ${services.join(', ')}`;
  return {
    problems: left
      .filter(blocks)
      .map(
        (home) =>
          `${usedBy(home)} is on ${name}, and no other node has its data. Move it first: enxame volume move ${home.volume} --to NODE`,
      ),
    warnings: left
      .filter((home) => !blocks(home))
      .map((home) => `${usedBy(home)} has data on ${name}, which does not move with the tasks`),
  };
}

/** Plans the removal of a machine that ssh cannot reach. `name`: its node name or cluster address. */
export function planDeadRemoval(name: string, nodes: ClusterNode[]): RemovalPlan & { node?: ClusterNode } {
  const matches = nodes.filter((one) => one.name === name || one.address === name);
  // A machine that was reinstalled and has joined again is listed twice.
  const node = matches.find(({ isUp }) => !isUp);
  if (node === undefined) {
    const listed = nodes.map((one) => `${one.name} (${one.address})`).join(', ');
    const problem =
      matches.length > 0
        ? `cannot log in over ssh, and the cluster still sees ${name} as running. Either fix the ssh login or shut the machine down, then try again`
        : `the cluster has no node named ${name}. Its nodes are ${listed}`;
    return { problem, steps: [] };
  }
  const target = { nodeId: node.id, name: node.name };
  const others = nodes.filter(({ id }) => id !== node.id);
  // Demote first: promoting while a dead manager still counts would raise the quorum.
  const demotion: Step[] = node.isManager ? [{ do: 'demote', ...target }] : [];
  return { node, steps: [...demotion, { do: 'forget', ...target }, ...replacement(node, others)] };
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
