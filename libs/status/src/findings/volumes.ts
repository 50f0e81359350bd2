/** Tasks that run, or have run, away from their data. */
import type { ClusterFacts } from '../facts.js';
import { advice, onNode, problem, type Found } from './finding.js';

export function displacedVolumes({ volumeLocations = [], nodes, services }: ClusterFacts): Found[] {
  return volumeLocations.flatMap(({ volume, service, slot, node, standIn, isDisplaced }): Found[] => {
    if (standIn === undefined || !services.some(({ name }) => name === service)) return [];
    const task = `${service}.${slot}`;
    if (!isDisplaced) {
      const other = nodes.find(({ name }) => name === standIn);
      if (other === undefined) return [];
      return [
        advice(
          `Task ${task} ran on ${standIn} for a while. The data it wrote during that time is in volume ${volume} on ${standIn}, not on ${node}.`,
          onNode(other, `docker volume rm ${volume}   # if you do not need that data`),
        ),
      ];
    }
    const home = nodes.find(({ name }) => name === node);
    const isUp = home?.state === 'ready';
    const goBack = isUp && home.availability === 'active' ? '' : ` once ${node} is available`;
    const found = problem(
      `Task ${task} runs on ${standIn} without its data: volume ${volume} is on ${node}.`,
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
    return [{ ...found, service }];
  });
}
