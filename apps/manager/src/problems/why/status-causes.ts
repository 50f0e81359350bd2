/** The problems of `enxame status` that do not show in a service's tasks, as causes for `enxame why`. Pure. */
import type { ClusterView, Service } from '#libs/model';
import {
  about,
  displacedVolumes,
  forLogin,
  gateway,
  problem,
  splitVolumes,
  type Identified,
} from '#libs/status';
import { failsRequests } from '#libs/orchestrator';
import { storedMachineFacts } from '../health/node-poll.js';
import { routeAndVolumeFacts } from '../health/route-and-volume-facts.js';
import type { VolumeHomeDto } from '../../data/volumes/volumes.dto.js';

import { cause, suggest } from './cause.js';
import type { CauseDto, SuggestionDto } from './why.dto.js';

/** By the name of the check. */
const kinds: Readonly<Record<string, CauseDto['kind']>> = {
  requests: 'requests',
  route: 'route',
  gateway: 'route',
  expiry: 'route',
  autoscaling: 'autoscaling',
  tasks: 'crashes',
};

export function statusCauses(
  view: ClusterView,
  service: Readonly<Service>,
  {
    homes,
    observed,
    seesCluster,
  }: { homes: readonly VolumeHomeDto[]; observed: readonly Identified[]; seesCluster: boolean },
): CauseDto[] {
  const { Name: name } = service.spec;
  const facts = {
    ...routeAndVolumeFacts(
      view,
      [service],
      homes.filter(({ services }) => services.includes(name)),
    ),
    nodes: storedMachineFacts(view).nodes,
    services: [{ name, running: 0, wanted: 0 }],
  };
  // Hide a gateway's error from limited tokens, because it may name other stacks or programs on the node.
  if (!seesCluster && facts.routes.problems.length > 0)
    facts.routes.problems = [{ message: 'ask an admin to run "enxame status".', nodes: [] }];
  const hosts = facts.routes.items.flatMap((route) => route.hosts);
  const isRelevant = (each: Identified): boolean =>
    each.service === name ||
    each.check === 'leader' ||
    (each.object.type === 'certificate' && hosts.includes(each.object.name));
  const found = [
    ...observed.filter(isRelevant),
    ...gateway(facts),
    ...splitVolumes(facts),
    ...displacedVolumes(facts),
  ];
  if (failsRequests(view, service) && !found.some(({ check }) => check === 'requests')) {
    const what = `The latest requests to service ${name} have failed.`;
    found.push(about('requests', { type: 'service', name }, problem(what, `enxame logs ${name} --tail 20`)));
  }
  return forLogin(found, 'root')
    .filter(({ kind }) => kind === 'wrong')
    .map(({ check, object, what, details = [], commands }) =>
      cause(kinds[check] ?? (object.type === 'volume' ? 'volume' : 'other'), what, {
        details,
        suggestions: commands.map(suggestionOf),
      }),
    );
}

/** `enxame status` puts the purpose of a command in a trailing comment. */
function suggestionOf(line: string): SuggestionDto {
  const [command, purpose = 'find out more'] = line.split('   # ');
  return suggest(purpose.charAt(0).toUpperCase() + purpose.slice(1), command);
}
