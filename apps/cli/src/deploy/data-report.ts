/** The plan's section "Data". */
import { withWarning } from '#libs/model';
import type { DataPlan } from '#libs/compose';
import { columns } from '../output.js';

export function dataLines(data: readonly DataPlan[]): string[] {
  return data.length === 0
    ? []
    : ['Data:', ...columns(data.map((each) => [each.name, describe(each) + offer(each)]))];
}

function offer({ backup, standby }: DataPlan): string {
  if (standby) return withWarning(`. To use its standby on ${standby.node}: ${standby.command}`, standby);
  return backup ? `. To restore ${backup.description}: ${backup.command}` : '';
}

function describe(data: DataPlan): string {
  const { kind, state, nodes, leftNodes = [], isPerNode, hasFirstFiles, isUnchecked } = data;
  const where = nodes.length === 0 ? '' : ` on ${nodes.join(', ')}`;
  if (state === 'unmounted')
    return kind === 'anonymous'
      ? '! no longer mounted; the data of an anonymous volume is lost'
      : `no longer mounted; its data stays${where || ' where it is'}`;
  if (leftNodes.length > 0) {
    const kept = nodes.filter((node) => !leftNodes.includes(node));
    return `! its service leaves ${leftNodes.join(', ')}, and runs without the data there${kept.length > 0 ? `; kept on ${kept.join(', ')}` : ''}`;
  }
  if (data.isRevived) return 'starts with the data that the service last had in this mode';
  if (kind === 'anonymous' && isUnchecked)
    return `kept${where} only if the new image has this VOLUME too; otherwise the service starts without that data`;
  if (state === 'missing') return `missing${where}; its tasks wait, see "enxame status"`;
  if (state === 'node-removed') return `was${where}, which is no longer in the cluster; see "enxame status"`;
  if (state === 'found')
    return isPerNode
      ? `already has files${where}; each node has its own copy`
      : `already has files${where}; a first task on another node starts without them, so its services need node.hostname==${nodes.length === 1 ? nodes[0] : 'NODE'} in deploy.placement.constraints`;
  const doubt = isUnchecked ? ' (not all nodes could be checked for existing files)' : '';
  const fate =
    state === 'kept' ? `kept${where}` : hasFirstFiles ? 'starts with files from the project' : 'starts empty';
  switch (kind) {
    case 'volume':
      if (isPerNode) return `${fate}; each node has its own copy${doubt}`;
      if (nodes.length > 1) return `${fate}; these copies differ, see "enxame status"`;
      return state === 'new' ? `${fate}, on the node of its first task${doubt}` : fate;
    case 'template':
      return 'one volume for each name that the template gives; not pinned to a node';
    case 'shared':
      return 'kept by its volume driver; not pinned to a node';
    case 'anonymous':
      return `${fate}; anonymous, so it is lost if the service is renamed, or changes its mode or node`;
    case 'host-path':
      if (isPerNode) return 'a host path; it must exist on each node, and each node has its own files';
      return state === 'kept'
        ? `${fate}; a host path, so only a constraint moves its service`
        : 'a host path, local to one node; it must exist there, and its service stays on that node';
  }
}
