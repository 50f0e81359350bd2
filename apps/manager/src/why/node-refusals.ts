/** Which filter refused which nodes, and what to try about each. Pure. */
import type { ClusterView, Node } from '#libs/model';
import { whyNodeRefuses } from '#libs/scheduler';
import { suggest } from './cause.js';
import type { CauseDto, SuggestionDto } from './why.dto.js';

/** Explaining a node costs a pass over its tasks. */
const nodesExplainedMax = 50;
const reasonsShownMax = 8;
const namesShownMax = 5;

/** By filter name. */
const fixes: Readonly<Record<string, (service: string) => SuggestionDto[]>> = {
  ready: () => [
    suggest(
      'Start the nodes that are down, or make paused and drained nodes active',
      'docker node update --availability active NODE',
    ),
  ],
  starts: () => [suggest('Find out why containers do not start', 'enxame check')],
  resources: (service) => [
    suggest(
      'Reserve less CPU or memory, or add a node',
      `docker service update --reserve-cpu CPUS --reserve-memory SIZE ${service}`,
    ),
  ],
  plugins: () => [suggest('Install the volume plugin on a node', 'docker plugin install PLUGIN')],
  constraints: (service) => [
    suggest('Add the missing label to a node', 'docker node update --label-add KEY=VALUE NODE'),
    suggest('Remove the constraint', `docker service update --constraint-rm CONSTRAINT ${service}`),
  ],
  platform: () => [suggest("Build the image for the nodes' platform")],
  'encrypted networks': () => [
    suggest('Load the WireGuard kernel module on the nodes', 'modprobe wireguard'),
  ],
  'host port': () => [
    suggest(
      'Only one task per node can use a host-mode port: run fewer replicas, or publish the port in ingress mode',
    ),
  ],
  'max replicas': (service) => [
    suggest(
      'Allow more replicas per node, or add a node',
      `docker service update --replicas-max-per-node N ${service}`,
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
  const filters = new Set<string>();
  for (const node of nodes.slice(0, nodesExplainedMax)) {
    const refusal = whyNodeRefuses(view, task, node);
    if (refusal === undefined) continue;
    filters.add(refusal.filter);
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
    filters: [...filters],
    suggestions: [...filters].flatMap((name) => fixes[name]?.(service) ?? []),
  };
}

function byHostname(a: Readonly<Node>, b: Readonly<Node>): number {
  return a.description.hostname.localeCompare(b.description.hostname, 'en', { numeric: true });
}
