/** Docker's `/networks` routes for the whole cluster. Each node adds its own local networks. */
import { anyValue, findNetwork, labelsMatch, parseFilters } from '#libs/docker-api';
import {
  EnxameError,
  bridgeNetwork,
  hostNetwork,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type Network,
  type NetworkId,
} from '#libs/model';
import { isOnEveryNode, isPublished, networksOfService } from '#libs/network';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Query } from '@nestjs/common';
import { bodyOf } from '../../api/edge/body.js';
import { listAnswer } from '../../api/edge/list-answer.js';
import { idSourceToken, storeToken } from '../../api/edge/providers.js';
import { neededTemplates } from '../../cluster/sessions/needed-templates.js';
import { containersLeft } from './leaving-containers.js';
import { NetworkCreateDto } from './network-create.dto.js';
import { checkedNetworkSpec } from './network-rules.js';
import { userOf } from './network-users.js';
import { presentNodesNetwork, presentNetwork } from './network.presenter.js';
import {
  Caller,
  inScope,
  Permission,
  requireInScope,
  shownTo,
  type Access,
} from '../../api/routing/index.js';

const filterNames = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'];
/** How long `docker network rm` waits for the attachments of containers that may have just exited. */
const leavingMsMax = 1_000;

@Controller('networks')
export class NetworksController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(idSourceToken) private readonly newId: IdSource,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  list(@Caller() access: Access, @Query('filters') text: string | undefined): unknown {
    const filters = parseFilters(text, filterNames);
    const view = this.store.view();
    // A network that a rollback needs does not count as dangling, because `docker network prune` would remove it.
    const templates = filters.has('dangling') ? neededTemplates(view, 'all') : [];
    const needed = new Set(
      templates.flatMap(({ template }) => template.Networks ?? []).map(({ Target }) => Target),
    );
    const matches = ({ id, spec }: Readonly<Network>): boolean =>
      inScope(access, spec) &&
      anyValue(filters, 'id', (value) => id.startsWith(value)) &&
      anyValue(filters, 'name', (value) => spec.Name.includes(value)) &&
      anyValue(filters, 'driver', (value) => value === (spec.Driver ?? 'overlay')) &&
      anyValue(filters, 'scope', (value) => value === 'swarm') &&
      anyValue(filters, 'type', (value) => value === 'custom') &&
      anyValue(
        filters,
        'dangling',
        (value) => isTrue(value) === (userOf(view, id) === undefined && !needed.has(id)),
      ) &&
      labelsMatch(filters, 'label', spec.Labels);
    return listAnswer(view.networks.all(), {
      matches,
      present: (network) => shownTo(access, presentNetwork(network)),
    });
  }

  @Get(':id')
  @Permission('viewer', { scoped: true })
  inspect(@Caller() access: Access, @Param('id') reference: string): unknown {
    const view = this.store.view();
    if (reference === hostNetwork || reference === bridgeNetwork)
      return presentNodesNetwork(reference, view.cluster?.createdAtMs ?? 0);
    return shownTo(access, presentNetwork(requireNetwork(access, view, reference)));
  }

  @Post('create')
  @Permission('deployer', { scoped: true })
  @HttpCode(201)
  async create(
    @Caller() access: Access,
    @Body(bodyOf(NetworkCreateDto)) body: NetworkCreateDto,
  ): Promise<unknown> {
    const id = this.newId<NetworkId>();
    const spec = checkedNetworkSpec(this.store.view(), access, body);
    await this.store.propose([{ op: 'put', table: 'networks', object: { id, spec, blocks: {} } }]);
    return { Id: id, Warning: '' };
  }

  @Delete(':id')
  @Permission('deployer', { scoped: true })
  @HttpCode(204)
  async remove(@Caller() access: Access, @Param('id') reference: string): Promise<void> {
    const network = requireNetwork(access, this.store.view(), reference);
    // A token may not remove a network that it could not create again, such as the ingress network.
    access.policy?.checkNetwork(this.store.view(), network.spec);
    await containersLeft(this.store, network.id, leavingMsMax);
    const isIngress = network.spec.Ingress === true;
    const user = isIngress ? publisherOf(this.store.view(), network) : userOf(this.store.view(), network.id);
    if (user !== undefined) {
      throw new EnxameError(
        'failed-precondition',
        isIngress
          ? `rpc error: code = FailedPrecondition desc = ingress network cannot be removed because ${user} depends on it`
          : `rpc error: code = FailedPrecondition desc = network ${network.id} is in use by ${user}`,
      );
    }
    await this.store.propose([{ op: 'delete', table: 'networks', id: network.id }]);
  }
}

function requireNetwork(access: Access, view: ClusterView, reference: string): Readonly<Network> {
  const network = findNetwork(view, reference);
  if (network === undefined) throw new EnxameError('not-found', `network ${reference} not found`);
  requireInScope(access, 'network', network.spec);
  return network;
}

/**
 * Describes the first service that publishes ports through the ingress network. Services that name no network are also
 * on the ingress network, but they fall back to each node's bridge without it.
 */
function publisherOf(view: ClusterView, ingress: Readonly<Network>): string | undefined {
  for (const service of view.services.all()) {
    const attachments = networksOfService(view, service);
    const isThere = 'networks' in attachments && attachments.networks.some(({ id }) => id === ingress.id);
    if (isOnEveryNode(service.spec) || (isThere && isPublished(service.spec))) return `service ${service.id}`;
  }
  return undefined;
}

function isTrue(value: string): boolean {
  return value === 'true' || value === '1';
}
