/** Warns of what a new spec does to pinned volumes. All of it can be intended, so nothing is refused. */
import { isJob, secondWriterWarning, serviceLabels, type Objections, type RuleInput } from '#libs/model';
import { fixedVolumesOf } from '../task-data.js';
import { hasPinLabel, isPerNode, keepsEarlierPins, needsSeveralNodes, pinsVolumes } from './pins.js';
import { homeOf } from './tables.js';
import { servicesMounting } from './volume-users.js';

export function* volumeRule({ view, spec, before }: RuleInput): Objections {
  const stored = before?.spec;
  const perNode = `${serviceLabels.volumes.policy.name}=per-node`;
  for (const [volume, isWritable] of fixedVolumesOf(spec.TaskTemplate)) {
    const others = servicesMounting(view, volume).flatMap((other) =>
      other.spec.Name === spec.Name ? [] : other.spec,
    );
    const pinner = others.find(pinsVolumes);
    if (homeOf(view, volume) === undefined && pinner === undefined && !pinsVolumes(spec)) continue;
    if (hasPinLabel(stored) && !hasPinLabel(spec) && !isPerNode(spec) && pinner === undefined)
      yield keepsEarlierPins(spec)
        ? `volume ${volume} stays pinned to its node without the label. To unpin it, add the label ${perNode}`
        : `volume ${volume} is no longer pinned: if its node is unavailable, tasks start elsewhere without the data`;
    const wasWritable = stored && fixedVolumesOf(stored.TaskTemplate).get(volume);
    const writer = others.find((other) => !isJob(other) && fixedVolumesOf(other.TaskTemplate).get(volume));
    if (isWritable && !wasWritable && writer !== undefined)
      yield secondWriterWarning({ volume, first: writer.Name, second: spec.Name });
    if (!isPerNode(spec) && needsSeveralNodes(spec))
      yield `volume ${volume} is pinned to one node, so the tasks of ${spec.Name} that need other nodes will wait. For a separate directory on each node, add the label ${perNode}`;
    if (isPerNode(spec) && pinner !== undefined && (!isPerNode(stored) || wasWritable === undefined))
      yield `service ${pinner.Name} pins volume ${volume} to one node. With ${perNode}, the tasks of ${spec.Name} on other nodes will not see its files`;
  }
}
