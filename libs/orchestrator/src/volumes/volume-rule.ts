/**
 * Warns about the effects of a new spec on pinned and anonymous volumes. Any of them may be intended, so nothing is
 * rejected.
 */
import {
  endsExclusive,
  isExclusive,
  isJob,
  isWanted,
  satisfiesConstraints,
  secondWriterWarning,
  serviceLabels,
  settingsOf,
  shownTaskSpec,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { isHalted } from '../job.js';
import { leavesSoleWriter, updatesSoleWriter } from '../rollouts/spec-update.js';
import { fixedVolumesOf, hasWritableData } from '../task-data.js';
import { usesAnonymousVolumes } from './anonymous-volumes.js';
import { hostPathClaimsOf } from './host-paths.js';
import {
  allowsOverlap,
  hasPinLabel,
  isPerNode,
  keepsEarlierPins,
  needsSeveralNodes,
  pinsVolumes,
  waitsForItsData,
} from './pins.js';
import { hasStandbyOrLease } from './standbys.js';
import { homeOf, isSameNode, locationsOfVolume, replicaNodes, resolveNode } from './tables.js';
import { servicesMounting } from './volume-users.js';

const isStopped = (spec: ServiceSpec): boolean =>
  spec.Mode?.Replicated?.Replicas === 0 &&
  !serviceLabels.scale.range.isSetOn(spec) &&
  !serviceLabels.cron.schedule.isSetOn(spec);

export function* volumeRule(input: RuleInput): Objections {
  const { view, spec, before } = input;
  yield* trialWarning({ view, spec, before });
  yield* overlapWarning(input);
  yield* departureWarning({ view, spec, before });
  yield* hostPathWarning({ view, spec, before });

  const stored = before?.spec;
  const perNode = `${serviceLabels.volumes.policy.name}=per-node`;
  for (const [volume, isWritable] of fixedVolumesOf(spec.TaskTemplate)) {
    const others = servicesMounting(view, volume).flatMap((other) =>
      other.spec.Name === spec.Name ? [] : other.spec,
    );
    const pinner = others.find(pinsVolumes);
    if (homeOf(view, volume) === undefined && pinner === undefined && !pinsVolumes(spec)) continue;
    if (
      hasPinLabel(stored) &&
      !hasPinLabel(spec) &&
      !isPerNode(spec) &&
      pinner === undefined &&
      (keepsEarlierPins(spec) || !waitsForItsData(spec))
    )
      yield keepsEarlierPins(spec)
        ? `volume ${volume} stays pinned to its node without the label. To unpin it, add the label ${perNode}`
        : hasStandbyOrLease(view, volume)
          ? `volume ${volume} is no longer pinned once its node has answered. If that node is unavailable later, tasks start elsewhere without the data`
          : `volume ${volume} is no longer pinned: if its node is unavailable, tasks start elsewhere without the data`;
    const wasWritable = stored && fixedVolumesOf(stored.TaskTemplate).get(volume);
    const writers = others.filter(
      (other) => !isJob(other) && !isStopped(other) && fixedVolumesOf(other.TaskTemplate).get(volume),
    );
    const beginsToWrite =
      isWritable && !isStopped(spec) && (!wasWritable || isStopped(stored!) || isHalted(before!));
    if (beginsToWrite && writers.length > 0)
      yield secondWriterWarning({ volume, first: writers[0]!.Name, second: spec.Name });
    if (wasWritable === undefined && !isPerNode(spec)) yield* splitWarning({ view, spec }, volume);
    if (!isPerNode(spec) && needsSeveralNodes(spec))
      yield `volume ${volume} is pinned to one node, so the tasks of ${spec.Name} that need other nodes will wait. For a separate directory on each node, add the label ${perNode}`;
    if (isPerNode(spec) && pinner !== undefined && (!isPerNode(stored) || wasWritable === undefined))
      yield `service ${pinner.Name} pins volume ${volume} to one node. With ${perNode}, the tasks of ${spec.Name} on other nodes will not see its files`;
  }
}

/**
 * Warns a service that begins to mount the volume if there is another copy away from the home. The records of removed
 * services count too, because their copy may be the one with the data.
 */
function* splitWarning({ view, spec }: RuleInput, volume: string): Objections {
  const home = homeOf(view, volume)?.node;
  const locations = locationsOfVolume(view, volume);
  if (home === undefined || locations.some(({ service }) => service === spec.Name)) return;
  const other = locations.find(
    ({ node, service }) => !isSameNode(view, node, home) && !isPerNode(view.serviceByName(service)?.spec),
  );
  if (other !== undefined)
    yield `volume ${volume} is split: ${spec.Name} gets the copy on ${home.hostname}, without the files of ${other.service} on ${other.node.hostname}. To choose one copy for all services: enxame volume use ${volume} --on NODE`;
}

/**
 * A canary or blue-green rollout is refused with a writable named volume. With an image's `VOLUME` it only gets a
 * warning, because many images declare one for temporary files.
 */
function* trialWarning({ view, spec, before }: RuleInput): Objections {
  const { strategy } = settingsOf(spec).rollout;
  if (strategy === undefined || before === undefined) return;
  const label = serviceLabels.volumes.isExclusive;
  if (label.isSetOn(spec) && !isExclusive(spec)) return;
  if (
    endsExclusive(before.spec, spec) &&
    hasWritableData(before.spec.TaskTemplate) &&
    hasWritableData(spec.TaskTemplate)
  )
    yield `in a ${strategy} rollout, the new version writes beside the old one, which declares its volumes exclusive. First update without ${serviceLabels.rollout.strategy.name}, or add ${label.name}=false if sharing is safe`;
  else if (usesAnonymousVolumes(view, before.id))
    yield `in a ${strategy} rollout, the old and the new version write to the same anonymous volumes (or the image's VOLUME) at the same time. Remove the label ${serviceLabels.rollout.strategy.name}, or add ${label.name}=false if sharing is safe`;
}

/** Warns if a new constraint sends a replica away from its anonymous volumes. */
function* departureWarning({ view, spec, before }: RuleInput): Objections {
  if (before === undefined || spec.Mode?.Replicated === undefined || !usesAnonymousVolumes(view, before.id))
    return;
  const [old, next] = [before.spec, spec].map(({ TaskTemplate }) => TaskTemplate.Placement?.Constraints);
  const left = replicaNodes
    .rows(view)
    .startingWith(`${before.id}/`)
    .flatMap(({ nodeId }) => view.nodes.get(nodeId) ?? [])
    .filter((node) => satisfiesConstraints(node, old) && !satisfiesConstraints(node, next));
  const names = [...new Set(left.map(({ description }) => description.hostname))];
  if (names.length > 0)
    yield `the new constraints move ${spec.Name} away from its anonymous volumes (or the image's VOLUME) on ${names.join(', ')}, so it starts without their data. Only a named volume can be moved`;
}

function* hostPathWarning({ view, spec, before }: RuleInput): Objections {
  const [old, next] = [before?.spec, spec].map((each) => each?.TaskTemplate.Placement?.Constraints);
  if (before === undefined || isDeepStrictEqual(old, next)) return;
  const task = view.tasksOfService(before.id).find(isWanted);
  for (const { path, node: reference, isOwn } of task ? hostPathClaimsOf(view, task) : []) {
    const node = reference && resolveNode(view, reference);
    if (isOwn && node && node.id === task!.nodeId && !satisfiesConstraints(node, next))
      yield `the new constraints exclude ${node.description.hostname}, which has the files of host path ${path}. Enxame does not copy them`;
  }
}

/** Warns if the old and the new task would write at the same time, which destroys most databases. */
function* overlapWarning({ view, spec, before, isRollback }: RuleInput): Objections {
  const { isExclusive } = serviceLabels.volumes;
  const stopsFirst = isRollback ? leavesSoleWriter : updatesSoleWriter;
  if (
    before !== undefined &&
    !isJob(spec) &&
    (isRollback || allowsOverlap(spec)) &&
    stopsFirst(view, before, spec)
  ) {
    if (!isDeepStrictEqual(shownTaskSpec(spec.TaskTemplate), shownTaskSpec(before.spec.TaskTemplate)))
      yield `${isRollback ? 'going back' : 'this update'} stops the old task first, because its version declares its volumes exclusive. A sole replica is down until the new task has started`;
    return;
  }
  if (!allowsOverlap(spec) || isExclusive.isSetOn(spec) || isJob(spec)) return;
  // A canary or blue-green rollout gets `trialWarning`, and is refused with a named volume unless the user chose this.
  if (settingsOf(spec).rollout.strategy !== undefined) return;
  const isUpdate =
    before !== undefined &&
    !isDeepStrictEqual(shownTaskSpec(spec.TaskTemplate), shownTaskSpec(before.spec.TaskTemplate));
  const isNewOrder = before === undefined || !allowsOverlap(before.spec);
  const order = isRollback ? spec.RollbackConfig?.Order : 'start-first';
  if (order === 'stop-first') return;
  const replicas = spec.Mode?.Replicated?.Replicas ?? 1;
  if (!order && isUpdate && replicas === 1 && hasWritableData(spec.TaskTemplate))
    yield 'going back stops the old task first, because it writes to a mount. Only if sharing that is safe, set the rollback order start-first too';
  // Several replicas share their named volumes anyway.
  const warnsOfNamed = order === 'start-first' && (isUpdate || isNewOrder) && replicas <= 1;
  const shared = [
    ...[...fixedVolumesOf(spec.TaskTemplate)].flatMap(([name, isWritable]) =>
      warnsOfNamed && isWritable ? `volume ${name}` : [],
    ),
    ...(isUpdate && usesAnonymousVolumes(view, before.id)
      ? ["the same anonymous volumes (or the image's VOLUME)"]
      : []),
  ];
  if (shared.length > 0)
    yield `with the order start-first, the old and the new task write to ${shared.join(' and ')} at the same time. Add the label ${isExclusive.name}=true to stop the old task first, or ${isExclusive.name}=false if sharing is safe`;
}
