/** Explains which scheduler filter rejected which nodes, and suggests a fix for each. Pure. */
import {
  parseConstraint,
  satisfiesConstraints,
  sharedDeviceClassesOf,
  type ClusterView,
  type Node,
  type ServiceSpec,
} from '#libs/model';
import { whyNodeRefuses } from '#libs/scheduler';
import { shellWord } from '#libs/status';
import { byHostname } from '../../objects/nodes/node.presenter.js';
import { suggest } from './cause.js';
import type { CauseDto, SuggestionDto } from './why.dto.js';

/** Limited because explaining a node requires a pass over its tasks. */
const nodesExplainedMax = 50;
const reasonsShownMax = 8;
const namesShownMax = 5;
const labelPrefix = 'node.labels.';

interface Refused {
  node: Readonly<Node>;
  /** The node's name, or its ID if another node has that name too. */
  reference: string;
  placement: ServiceSpec['TaskTemplate']['Placement'];
  needsDevices: boolean;
}

/** By filter name. `node` is the first one that the filter refused. */
const fixes: Readonly<Record<string, (service: string, facts: Refused) => SuggestionDto[]>> = {
  ready: (_, { node, reference }) => [
    node.spec.Availability === 'active'
      ? suggest('Find out why nodes are down', 'enxame status')
      : suggest('Let the node take tasks again', `docker node update --availability active ${reference}`),
  ],
  starts: () => [suggest('Find out why containers do not start', 'enxame check')],
  resources: (service, { needsDevices }) => [
    needsDevices
      ? suggest('Add a node that has what the task lacks, or run fewer tasks that reserve it')
      : suggest(
          'Add a node, reserve less, or remove the reservations',
          `docker service update --reserve-cpu 0 --reserve-memory 0 ${service}`,
        ),
  ],
  plugins: () => [suggest('Install the volume plugin on a node with "docker plugin install"')],
  constraints: constraintFixes,
  platform: () => [suggest("Build the image for the nodes' platform")],
  'encrypted networks': (_, { node }) => [
    suggest(
      'Load the WireGuard kernel module on the nodes',
      `ssh root@${node.status.address} modprobe wireguard`,
    ),
  ],
  'host port': () => [
    suggest(
      'Only one task per node can use a host-mode port: run fewer replicas, or publish the port in ingress mode',
    ),
  ],
  'max replicas': (service, { placement }) => [
    suggest(
      'Allow more replicas per node, or add a node',
      `docker service update --replicas-max-per-node ${(placement?.MaxReplicas ?? 0) + 1} ${service}`,
    ),
  ],
  'exclusive volume': () => [
    suggest(
      'Give each replica a node of its own, or set enxame.volumes.exclusive=false if they can share the volume',
    ),
  ],
  near: (service) => [
    suggest(
      'Start the service named in enxame.near, or remove the label',
      `docker service update --label-rm enxame.near ${service}`,
    ),
  ],
  apart: (service) => [
    suggest(
      'Add a node, or remove the enxame.apart label',
      `docker service update --label-rm enxame.apart ${service}`,
    ),
  ],
};

export function explainRefusals(
  view: ClusterView,
  task: Parameters<typeof whyNodeRefuses>[1] & { nodeId?: string },
): Pick<CauseDto, 'details' | 'suggestions'> & { filters: string[] } {
  const own = view.nodes.get(task.nodeId ?? '');
  const nodes = own === undefined ? [...view.nodes.all()].sort(byHostname) : [own];
  const namesByReason = new Map<string, string[]>();
  const filters = new Map<string, Readonly<Node>>();
  for (const node of nodes.slice(0, nodesExplainedMax)) {
    const refusal = whyNodeRefuses(view, task, node);
    if (refusal === undefined) continue;
    if (!filters.has(refusal.filter)) filters.set(refusal.filter, node);
    namesByReason.set(refusal.reason, [
      ...(namesByReason.get(refusal.reason) ?? []),
      node.description.hostname,
    ]);
  }
  const details = [...namesByReason].slice(0, reasonsShownMax).map(([reason, names]) => {
    const more = names.length > namesShownMax ? ` and ${names.length - namesShownMax} more` : '';
    return `${names.slice(0, namesShownMax).join(', ')}${more}: ${reason}`;
  });
  if (nodes.length > nodesExplainedMax)
    details.push(`Only the first ${nodesExplainedMax} of ${nodes.length} nodes are shown.`);
  const service = view.services.get(task.serviceId)?.spec.Name ?? '';
  return {
    details,
    filters: [...filters.keys()],
    suggestions: [...filters].flatMap(([name, node]) => {
      const { hostname } = node.description;
      const isAmbiguous = [...view.nodes.all()].some(
        (other) => other !== node && other.description.hostname === hostname,
      );
      const template = view.revisions.get(task.revisionId)?.taskTemplate ?? {};
      const needsDevices =
        sharedDeviceClassesOf(template).length > 0 ||
        Boolean(template.Resources?.Reservations?.GenericResources?.length);
      const reference = isAmbiguous ? node.id : hostname;
      return fixes[name]?.(service, { node, reference, placement: template.Placement, needsDevices }) ?? [];
    }),
  };
}

function constraintFixes(service: string, { node, reference, placement }: Refused): SuggestionDto[] {
  const unmet = (placement?.Constraints ?? []).filter((text) => !satisfiesConstraints(node, [text]));
  const labels = unmet.flatMap((text) => {
    const parsed = parseConstraint(text);
    if ('error' in parsed || parsed.operator !== '==' || !parsed.key.startsWith(labelPrefix)) return [];
    return `--label-add ${shellWord(`${parsed.key.slice(labelPrefix.length)}=${parsed.value}`)}`;
  });
  const removals = unmet.map((text) => `--constraint-rm ${shellWord(text)}`);
  return [
    ...(labels.length === 0
      ? []
      : [suggest('Add the missing label to a node', `docker node update ${labels.join(' ')} ${reference}`)]),
    suggest('Remove the constraint', `docker service update ${removals.join(' ')} ${service}`),
  ];
}
