/** The consequences that the plan of an undo shows, in the words of the plan of `enxame deploy`. Pure. */
import {
  consequencesOfChange,
  possibleGivers,
  removalConsequences,
  takeoverConsequences,
  takesOver,
} from '#libs/compose/changes';
import { isWanted, type ClusterView, type ServiceSpec, type UpdateConfig } from '#libs/model';
import {
  hasWritableData,
  inheritsStartFirst,
  isScheduled,
  leavesSoleWriter,
  runsImageOf,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import { lastReplicaRule } from '../../objects/services/admission/last-replica-rule.js';
import { absentNodeRule } from '../../objects/services/admission/absent-node-rule.js';
import { changeOf, servicesIn, specIn, type NewDeployment } from './deployment-table.js';
import type { NeededImageDto } from './deployments.dto.js';
import { isUp } from './judge-service.js';
import { withOldNetworks } from './kept-networks.js';
import { stayingNotes } from './left-data.js';
import { sharesNetwork } from './step-waits.js';

/** How an undo replaces the tasks. Two tasks write to one mount at once only if the rollback settings ask for that. */
export function rollbackConfigOf(view: ClusterView, target: ServiceSpec): UpdateConfig {
  const live = view.serviceByName(target.Name);
  if (live && leavesSoleWriter(view, live, target))
    return { Parallelism: 1, ...target.RollbackConfig, Order: 'stop-first' };
  const startsFirst = inheritsStartFirst(view, live, target) && !hasWritableData(target.TaskTemplate);
  return { Parallelism: 1, ...target.RollbackConfig, ...(startsFirst && { Order: 'start-first' }) };
}

export const consequenceNotes = (view: ClusterView, undo: NewDeployment): string[] => [
  ...serviceNotes(view, undo),
  ...undo.content.services.flatMap((service) => stayingNotes(view, service)),
];

function serviceNotes(view: ClusterView, { steps, content, changes }: NewDeployment): string[] {
  const all = steps.flatMap(({ kind, name }) =>
    kind === 'service' ? changeOf(view, { content }, name) : [],
  );
  return steps.flatMap(({ kind, name, action, after: awaited = [] }) => {
    const live = view.serviceByName(name);
    const after = specIn({ content }, name);
    if (kind !== 'service' || action === 'keep') return [];
    const sentence = (text: string): string =>
      `Service ${name}${text.startsWith('its ') ? ':' : ''} ${text}.`;
    if (action === 'remove' || !after) return live ? removalConsequences(live.spec, all).map(sentence) : [];
    if (live === undefined) return takeoverConsequences({ after }, all).map(sentence);
    const tasks = view.tasksOfService(live.id).filter(isWanted);
    const slots = new Set(tasks.map((task) => task.slot || task.nodeId));
    // A task stays if the undo only names, by its digest, the image that it runs.
    const keepsImage = tasks.every((task) => runsImageOf(view, after, task));
    const differences = changes.find((each) => each.name === name)?.differences ?? [];
    const own = consequencesOfChange({
      before: live.spec,
      after: { ...after, UpdateConfig: rollbackConfigOf(view, after) },
      goesBack: true,
      hasAnonymousVolumes: usesAnonymousVolumes(view, live.id),
      differences: differences.filter(({ field }) => field !== 'image' || !keepsImage),
      tasks: isScheduled(view, live) ? 0 : slots.size,
      isRecreated: action === 'recreate',
    });
    // A dependency that goes back to another network is out of reach until this service has followed it.
    const cuts = awaited
      .map((other) => changeOf(view, { content }, other.name))
      .filter(
        ({ before, after: next }) =>
          before && sharesNetwork(live.spec, before) && !sharesNetwork(live.spec, next!),
      )
      .filter(({ after: next }) => withOldNetworks(view, { content }, next!) === undefined)
      .map(({ after: next }) => `may not reach ${next!.Name} until both have changed`);
    return [
      ...[...own, ...cuts, ...takeoverConsequences({ before: live.spec, after }, all)].map(sentence),
      ...[absentNodeRule, lastReplicaRule].flatMap((rule) =>
        Array.from(rule({ view, spec: after, before: live, isRollback: true }), (text) => `${text}.`),
      ),
    ];
  });
}

/**
 * Lists the images that the undo starts tasks from. Only the leader knows which nodes have them, so the client checks.
 * An image with a registry login is left out, because the client cannot tell whether that login gets it.
 */
export function neededImages(view: ClusterView, { steps, content, data }: NewDeployment): NeededImageDto[] {
  const services = steps.filter(({ kind }) => kind === 'service');
  const all = services.map(({ name }) => changeOf(view, { content }, name));
  return services.flatMap(({ name, action }, at) => {
    const { spec, auth } = servicesIn(content).get(name) ?? {};
    const image = spec?.TaskTemplate.ContainerSpec?.Image;
    const isStopped = data?.stops.includes(name) ?? false;
    if (image === undefined || auth !== undefined || action === 'remove') return [];
    if (action === 'keep' && !isStopped && isUp(view, view.serviceByName(name)!)) return [];
    const stopsFirst =
      data !== undefined ||
      action === 'recreate' ||
      possibleGivers(all[at]!, all).some((giver) => takesOver(all[at]!, giver));
    return { service: name, image, stopsFirst };
  });
}
