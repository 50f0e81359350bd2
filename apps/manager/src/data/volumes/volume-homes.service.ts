/** Lists where the volumes of services are. Nodes are asked only for the sizes of split volumes. */
import { isWanted, type ClusterStore, type ClusterView, type Service } from '#libs/model';
import {
  anonymousPathsOf,
  homeOf,
  isLive,
  isPerNode,
  locationsOfVolume,
  needsSeveralNodes,
  referenceTo,
  replicaNodes,
  resolveNode,
  servicesMounting,
  usesAnonymousVolumes,
  volumeDataOf,
  volumeHomes,
  volumeLocations,
  type NodeReference,
} from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { storeToken } from '../../api/edge/providers.js';
import { inScope, type Access } from '../../api/routing/index.js';
import { whyUnreachable } from './move-rules.js';
import { NodeVolumes } from './node-volumes.js';
import type { VolumeCopyDto, VolumeFaultDto, VolumeHomeDto, VolumeHomeListDto } from './volumes.dto.js';
import { presentPromotable, presentRestorable } from './volumes.presenter.js';

/** How long a size is cached. Measuring reads every directory of a volume, and the dashboard polls often. */
const sizeLifeMs = 60_000;
/** A size that takes longer to measure is omitted, and returned by a later request. */
const sizeWaitMs = 2_000;

@Injectable()
export class VolumeHomesService {
  /** By node and volume. */
  readonly #sizes = new Map<string, Promise<number | undefined>>();

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
  ) {}

  async list(access: Access, { withSizes = true } = {}): Promise<VolumeHomeDto[]> {
    const view = this.store.view();
    const names = new Set(Array.from(volumeLocations.rows(view).all(), ({ volume }) => volume));
    for (const { id, isShared } of volumeHomes.rows(view).all()) if (!isShared) names.add(id);
    const homes = [...names].sort().map(async (volume): Promise<VolumeHomeDto[]> => {
      const all = servicesMounting(view, volume);
      const services = all.filter(({ spec }) => inScope(access, spec));
      if (services.length === 0 && (all.length > 0 || !inScope(access, { Name: volume }))) return [];
      const home = homeOf(view, volume);
      const copies = copiesOf(view, volume, services);
      const node = home === undefined ? (copies[0] ?? locationsOfVolume(view, volume)[0]?.node) : home.node;
      const fault = faultOf(view, volume, services);
      const data = volumeDataOf(view, volume);
      const [backup, standby] = [presentRestorable(data), presentPromotable(data)];
      return [
        {
          volume,
          ...(node && { node: (resolveNode(view, node)?.description ?? node).hostname }),
          isPinned: home !== undefined,
          hasData: home === undefined || home.hasData === true,
          services: services.map(({ spec }) => spec.Name),
          copies:
            copies.length < 2
              ? []
              : await Promise.all(
                  copies.map((copy) =>
                    withSizes ? this.#measure(view, volume, copy) : { node: copy.hostname },
                  ),
                ),
          ...(fault && { fault }),
          ...(backup && { backup }),
          ...(standby && { standby }),
        },
      ];
    });
    return (await Promise.all(homes)).flat();
  }

  anonymousVolumes(access: Access): Omit<VolumeHomeListDto, 'homes'> {
    const view = this.store.view();
    const ids = new Set(Array.from(replicaNodes.rows(view).all(), ({ serviceId }) => serviceId));
    const services = [...ids]
      .filter((id) => usesAnonymousVolumes(view, id))
      .flatMap((id) => view.services.get(id) ?? [])
      .filter(({ spec }) => inScope(access, spec));
    return {
      withAnonymousVolumes: services.map(({ spec }) => spec.Name).sort(),
      anonymousPaths: services.flatMap(({ id, spec }) => {
        const paths = anonymousPathsOf(view.tasksOfService(id).filter(isLive));
        return paths?.length ? { service: spec.Name, paths } : [];
      }),
    };
  }

  async #measure(view: ClusterView, volume: string, copy: NodeReference): Promise<VolumeCopyDto> {
    const node = resolveNode(view, copy);
    if (node === undefined || whyUnreachable(node) !== undefined) return { node: copy.hostname };
    const key = `${node.id} ${volume}`;
    if (!this.#sizes.has(key)) {
      const measured = this.nodes
        .facts(referenceTo(node), volume, AbortSignal.timeout(sizeLifeMs))
        .then(
          (facts) => facts.volume?.diskBytes,
          () => undefined,
        )
        .finally(() => setTimeout(() => this.#sizes.delete(key), sizeLifeMs).unref());
      this.#sizes.set(key, measured);
    }
    const sizeBytes = await Promise.race([
      this.#sizes.get(key),
      sleep(sizeWaitMs, undefined, { ref: false }),
    ]);
    return { node: copy.hostname, ...(sizeBytes !== undefined && { sizeBytes }) };
  }
}

/**
 * Returns the volume's home node, and the other nodes on which these services have used it. Ignores services that are
 * meant to have a separate directory on each node.
 */
function copiesOf(
  view: ClusterView,
  volume: string,
  services: readonly Readonly<Service>[],
): NodeReference[] {
  const home = homeOf(view, volume)?.node;
  const names = services.flatMap(({ spec }) => (isPerNode(spec) || needsSeveralNodes(spec) ? [] : spec.Name));
  const nodes = locationsOfVolume(view, volume).flatMap(({ service, node }) =>
    names.includes(service) ? node : [],
  );
  return [
    ...new Map(
      [...(home ? [home] : []), ...nodes].map((node) => [(resolveNode(view, node) ?? node).id, node]),
    ).values(),
  ];
}

function faultOf(
  view: ClusterView,
  volume: string,
  services: readonly Readonly<Service>[],
): VolumeFaultDto | undefined {
  const task = services
    .flatMap(({ id }) => view.tasksOfService(id))
    .find((each) => each.status.volumeFault?.volume === volume && isWanted(each));
  const node = view.nodes.get(task?.nodeId ?? '');
  const movedTo = task?.status.volumeFault?.movedTo;
  return node && { node: node.description.hostname, ...(movedTo !== undefined && { movedTo }) };
}
