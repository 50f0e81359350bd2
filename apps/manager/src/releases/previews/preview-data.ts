/** Which volumes a preview gets a copy of, and the deployments that scrub the copy and bring the services back. Pure. */
import { serviceLabels, settingsOf, stackLabel, type ClusterView, type ServiceSpec } from '#libs/model';
import { dataNodesOf, isPerNode, servicesMounting } from '#libs/orchestrator';
import { historyOf, type DeployedService } from '../deployments/deployment-table.js';
import type { DeploymentRequestDto } from '../deployments/deployments.dto.js';
import { scrubNameOf, type Preview } from './preview-tables.js';
import { servicesOf } from '../deployments/stack-content.js';

export interface VolumeCopy {
  source: string;
  volume: string;
}

/** Returns the volumes to copy. The branch can choose only those that the source's services mount and have not excluded. */
export function copiesOf(
  view: ClusterView,
  { id, terms, volumes }: Pick<Preview, 'id' | 'terms' | 'volumes'>,
): VolumeCopy[] {
  const isExcluded = (spec: ServiceSpec): boolean => {
    const { presence, data } = settingsOf(spec).preview;
    return presence === 'skip' || data === 'empty' || isPerNode(spec);
  };
  const isOffered = (source: string): boolean => {
    const users = servicesMounting(view, source).filter(
      ({ spec }) => spec.Labels?.[stackLabel] === terms.dataFrom,
    );
    return (
      users.length > 0 &&
      !users.some(({ spec }) => isExcluded(spec)) &&
      dataNodesOf(view, source).length === 1
    );
  };
  // The cluster's scrub expects all of its volumes, or none.
  const keys = terms.scrub?.volumes.some((key) => volumes.includes(key))
    ? terms.scrub.volumes
    : terms.scrub
      ? []
      : volumes;
  return keys
    .map((key) => ({ source: `${terms.dataFrom}_${key}`, volume: `${id}_${key}` }))
    .filter(({ source }) => terms.dataFrom !== undefined && isOffered(source));
}

export function scrubRequest(
  preview: Readonly<Preview>,
  copies: readonly Pick<VolumeCopy, 'volume'>[],
): DeploymentRequestDto {
  const [{ image, command }, Name] = [preview.terms.scrub!, scrubNameOf(preview)];
  const Mounts = copies.map(({ volume }) => ({
    Type: 'volume',
    Source: volume,
    Target: `/volumes/${volume.slice(preview.id.length + 1)}`,
  }));
  const spec = {
    Name,
    Labels: { [serviceLabels.volumes.policy.name]: 'pinned' },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Command: ['sh', '-c', command],
        Mounts,
        Healthcheck: { Test: ['NONE'] },
      },
      RestartPolicy: { Condition: 'none' },
      Networks: [{ Target: Name }],
    },
  };
  return {
    services: [{ spec }],
    networks: [{ Name, Driver: 'overlay', Internal: true }],
    client: 'preview scrub',
  };
}

/** What a reset deploys again: the last deployment, also if it has failed, unless the stack was removed since. */
export const releaseOf = (view: ClusterView, { id }: Readonly<Preview>): DeployedService[] | undefined =>
  servicesOf(view, id).length > 0 ? historyOf(view, id).at(-1)?.content.services : undefined;

export function releaseRequest(release: readonly DeployedService[]): DeploymentRequestDto {
  const services = release.map(({ spec, after, auth }) => ({
    // Wake an autoscaled service, because it must show that it works on the new data.
    spec: settingsOf(spec).scale.range ? { ...spec, Mode: { Replicated: { Replicas: 1 } } } : spec,
    after: after.flatMap(({ name, isRequired }) =>
      release.some((each) => each.spec.Name === name) ? { service: name, required: isRequired } : [],
    ),
    registryAuth: auth && Buffer.from(JSON.stringify(auth)).toString('base64url'),
  }));
  return { services, client: 'preview reset' };
}
