/** Volumes that are missing or split, and tasks that run, or have run, away from their data. */
import { formatBytes, serviceLabels, withWarning } from '#libs/model';
import type { ClusterFacts } from '../facts.js';
import { addLabel } from '../compose-advice.js';
import { about, advice, listed, onNode, problem, type Found, type Identified } from './finding.js';

const aboutVolume = (check: string, name: string, found: Found, part?: string): Identified =>
  about(check, { type: 'volume', name }, found, part);

export function displacedVolumes({
  volumeLocations = [],
  volumeHomes = [],
  nodes,
  services,
}: Pick<ClusterFacts, 'volumeLocations' | 'volumeHomes' | 'nodes' | 'services'>): Identified[] {
  return volumeLocations.flatMap(({ volume, service, slot, node, standIn, isDisplaced }): Identified[] => {
    if (standIn === undefined || !services.some(({ name }) => name === service)) return [];
    const task = `${service}.${slot}`;
    if (!isDisplaced) {
      if (!nodes.some(({ name }) => name === standIn)) return [];
      return [
        aboutVolume(
          'stray-data',
          volume,
          advice(
            `Task ${task} ran on ${standIn} for a while. The data it wrote during that time is in volume ${volume} on ${standIn}, not on ${node}.`,
            `enxame volume rm ${volume} --node ${standIn}   # if you do not need that data`,
          ),
          task,
        ),
      ];
    }
    const home = nodes.find(({ name }) => name === node);
    const isUp = home?.state === 'ready';
    const goBack = isUp && home.availability === 'active' ? '' : ` once ${node} is available`;
    const backup = isUp ? undefined : volumeHomes.find((each) => each.volume === volume)?.backup;
    const found = problem(
      `Task ${task} runs on ${standIn} without its data: volume ${volume} is on ${node}.`,
      ...(backup ? [`${backup.command}   # use ${backup.description}, if ${node} does not come back`] : []),
      ...(home === undefined
        ? []
        : [`docker service update --force ${service}   # move the task back to its data${goBack}`]),
      ...(isUp
        ? [
            `enxame volume move ${volume} --from ${node} --to ${standIn} --replace   # copy the data to ${standIn}`,
          ]
        : []),
      `enxame volume forget ${volume}   # continue on ${standIn} without the original data`,
    );
    return [
      aboutVolume(
        'displaced',
        volume,
        { ...found, service, ...(home && !isUp && { causeNode: node }) },
        task,
      ),
    ];
  });
}

export function unusableVolumes({ volumeHomes = [], nodes }: ClusterFacts): Identified[] {
  return volumeHomes.flatMap(({ volume, fault, backup, standby, services: [service] }): Identified[] => {
    if (fault === undefined) return [];
    const { node, movedTo } = fault;
    const there = (command: string) =>
      nodes.filter(({ name }) => name === node).map((each) => onNode(each, command));
    const restore = backup
      ? `${backup.command}   # use ${backup.description}`
      : `enxame volume restore ${volume}   # if the volume has backups`;
    const found =
      movedTo === undefined
        ? problem(
            `The data of volume ${volume} is missing on ${node}, so its tasks wait.`,
            ...(standby
              ? [withWarning(`${standby.command}   # use the standby on ${standby.node}`, standby)]
              : []),
            restore,
            'enxame volume ls   # if another node has a copy, choose it with "enxame volume use"',
            ...(standby ? [] : [`enxame volume forget ${volume}   # start with an empty volume`]),
          )
        : problem(
            `Volume ${volume} was moved to ${movedTo}, but its tasks wait on ${node}, which has only the old copy.`,
            `enxame volume use ${volume} --on ${movedTo}   # use the moved data`,
            `enxame volume use ${volume} --on ${node}   # go back to the data from before the move`,
            ...there(`docker volume rm ${volume}   # if you want neither copy`),
          );
    return [aboutVolume('missing-data', volume, { ...found, service, nodes: [node] })];
  });
}

export function splitVolumes({
  volumeHomes = [],
  services: all = [],
}: Partial<Pick<ClusterFacts, 'volumeHomes' | 'services'>>): Identified[] {
  return volumeHomes.flatMap(({ volume, copies, isPinned, services }): Identified[] => {
    if (copies.length === 0) return [];
    const places = copies.map(
      ({ node, sizeBytes }) =>
        `${node} (${sizeBytes === undefined ? 'size unknown' : formatBytes(sizeBytes)})`,
    );
    const users = services.map((name) => all.find((each) => each.name === name) ?? { name });
    const { name: label } = serviceLabels.volumes.policy;
    const labels = [
      ...(isPinned ? [] : [addLabel(users, label, 'pinned', 'then choose one copy')]),
      addLabel(users, label, 'per-node', 'if each node should have its own files'),
    ];
    const details = labels.flatMap((each) => each.details);
    const found = (isPinned ? problem : advice)(
      `Volume ${volume} is split: ${listed(places)} each have their own files. It is mounted by ${listed(services)}.`,
      ...(isPinned
        ? copies.map(
            ({ node }) =>
              `enxame volume use ${volume} --on ${node}   # run all tasks on that copy; the other copies are kept`,
          )
        : []),
      ...labels.flatMap(({ commands }) => commands),
    );
    return [
      aboutVolume('split', volume, {
        ...found,
        ...(details.length > 0 && { details }),
        service: services[0],
        nodes: copies.map(({ node }) => node),
      }),
    ];
  });
}
