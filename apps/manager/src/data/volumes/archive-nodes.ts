/** Finds the node that an import writes to, that an export reads from, or that a volume is removed from. */
import { forEachLimited } from '#libs/concurrency';
import {
  EnxameError,
  satisfiesConstraints,
  type ClusterStore,
  type ClusterView,
  type TransferFacts,
} from '#libs/model';
import {
  fixedVolumesOf,
  homeOf,
  locationsOfVolume,
  referenceTo,
  servicesMounting,
  type NodeReference,
} from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import type { ImportQueryDto } from './archives.dto.js';
import {
  ambiguous,
  checkOnlyTasksUse,
  checkTarget,
  recordedNodesOf,
  refuse,
  whyUnreachable,
} from './move-rules.js';
import { NodeVolumes } from './node-volumes.js';
import { presentLocation } from './volumes.presenter.js';
import { findNode } from './volumes.service.js';

type Place = TransferFacts & { node: NodeReference };

const nodesAtOnce = 32;
const answerWaitMs = 45_000;

@Injectable()
export class ArchiveNodes {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
  ) {}

  async forImport(name: string, query: ImportQueryDto): Promise<{ node: NodeReference; hasFiles: boolean }> {
    const view = this.store.view();
    const places = await this.#ask(name, query.node);
    const { node, volume } = usable(name, holderOf(name, places) ?? newPlace(view, name, places, query));
    checkOnlyTasksUse(node, volume);
    const recorded = recordedNodesOf(view, name);
    const from = recorded.some(({ id }) => id === node.id) ? undefined : recorded[0];
    if (from !== undefined)
      checkTarget(view, { id: name, moveId: '', from, to: node, replace: true }, findNode(view, node.id));
    return { node, hasFiles: from !== undefined || volume?.isEmpty === false };
  }

  async forExport(name: string, asked: string | undefined): Promise<NodeReference> {
    if (asked === undefined) checkNotDisplaced(this.store.view(), name);
    const place = holderOf(name, await this.#ask(name, asked));
    if (place?.volume === undefined)
      throw new EnxameError(
        'not-found',
        `${place ? `node ${place.node.hostname} has no` : 'no reachable node has a'} volume named ${name}`,
      );
    return usable(name, place).node;
  }

  /** Throws if more than one node has a copy, even an old one, so that the user chooses. */
  async forRemoval(
    name: string,
    asked: string | undefined,
  ): Promise<Place & Required<Pick<Place, 'volume'>>> {
    const places = (await this.#ask(name, asked, [])).filter(({ volume }) => volume !== undefined);
    const silent = recordedNodesOf(this.store.view(), name).filter(
      ({ id }) => asked === undefined && whyUnreachable(this.store.view().nodes.get(id)),
    );
    const [place] = places;
    if (place?.volume === undefined)
      throw silent[0]
        ? refuse(
            `volume ${name} is on node ${silent[0].hostname}, which cannot be reached. Bring that node back, or run: enxame volume forget ${name}`,
          )
        : new EnxameError(
            'not-found',
            `${asked ? `node ${asked} has no` : 'no reachable node has a'} volume named ${name}`,
          );
    if (places.length + silent.length > 1)
      throw ambiguous(name, [...places.map(({ node }) => node), ...silent]);
    return { ...usable(name, place), volume: place.volume };
  }

  /** Queries the given node, or else the recorded one, or else all nodes. */
  async #ask(
    name: string,
    asked: string | undefined,
    recorded = recordedNodesOf(this.store.view(), name),
  ): Promise<Place[]> {
    const view = this.store.view();
    const signal = AbortSignal.timeout(answerWaitMs);
    const ask = async (node: NodeReference): Promise<Place> => ({
      node,
      ...(await this.nodes.facts(node, name, signal)),
    });
    const known = asked === undefined ? recorded : [referenceTo(findNode(view, asked))];
    if (known.length > 1) throw ambiguous(name, known);
    if (known[0] !== undefined) {
      const reason = whyUnreachable(view.nodes.get(known[0].id));
      if (reason === undefined) return [await ask(known[0])];
      throw refuse(
        `cannot reach volume ${name} on node ${known[0].hostname}: ${reason}. To use another node, add --node`,
      );
    }
    const places: Place[] = [];
    const reachable = [...view.nodes.all()].filter((node) => whyUnreachable(node) === undefined);
    await forEachLimited(
      reachable,
      nodesAtOnce,
      async (node) => void places.push(await ask(referenceTo(node))),
    );
    return places;
  }
}

/**
 * Throws if a task has moved away from the volume's original data. Only the user knows whether the original is wanted,
 * or what the task has written since.
 */
export function checkNotDisplaced(view: ClusterView, name: string): void {
  for (const location of locationsOfVolume(view, name)) {
    const { service, node, standIn, isDisplaced } = presentLocation(view, location);
    if (isDisplaced)
      throw refuse(
        `the original data of volume ${name} is on ${node}, but service ${service} runs on ${standIn} with a separate copy. Choose one with --node`,
      );
  }
}

/** Throws if an import would take the volume back to `formerHome`, which it has left while the import waited. */
export function checkNotLeft(
  view: ClusterView,
  name: string,
  formerHome: NodeReference | undefined,
  node: NodeReference,
): void {
  const [home] = recordedNodesOf(view, name);
  if (home !== undefined && home.id !== node.id && formerHome?.id === node.id)
    throw refuse(
      `volume ${name} went from ${node.hostname} to ${home.hostname} while the import waited. Nothing was imported. Run the command again`,
    );
}

function holderOf(name: string, places: Place[]): Place | undefined {
  if (places.length === 1) return places[0];
  const holders = places.filter(({ volume }) => volume !== undefined && volume.movedTo === undefined);
  if (holders.length > 1)
    throw ambiguous(
      name,
      holders.map(({ node }) => node),
    );
  return holders[0];
}

/** Chooses the node that has the other volumes of the volume's services, or else the one with the most free space. */
function newPlace(
  view: ClusterView,
  name: string,
  places: Place[],
  { constraint = [] }: ImportQueryDto,
): Place {
  const templates = servicesMounting(view, name).map(({ spec }) => spec.TaskTemplate);
  const constraints = [...constraint, ...templates.flatMap(({ Placement }) => Placement?.Constraints ?? [])];
  const homes = templates
    .flatMap((template) => [...fixedVolumesOf(template).keys()])
    .map((other) => homeOf(view, other)?.node?.id);
  const fitting = places.filter(({ node: reference }) => {
    const node = view.nodes.get(reference.id);
    return node?.spec.Availability === 'active' && satisfiesConstraints(node, constraints);
  });
  const place =
    fitting.find(({ node }) => homes.includes(node.id)) ??
    fitting.sort((a, b) => b.freeBytes - a.freeBytes)[0];
  if (place !== undefined) return place;
  throw refuse(
    `no active node can take volume ${name}${constraints.length > 0 ? ` (${constraints.join(', ')})` : ''}`,
  );
}

function usable(name: string, place: Place): Place {
  const { hostname } = place.node;
  if (place.volume?.isLocal === false)
    throw refuse(
      `volume ${name} on node ${hostname} uses a volume driver or the "device" option, so its files are not on the node`,
    );
  return place;
}
