/** `docker network connect` and `disconnect` for containers of this node. */
import { validateBody, type Route } from '#libs/docker-api';
import { invalidArgument, type ContainerInterface } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { IsBoolean, IsObject, IsOptional, IsString } from 'class-validator';
import type { Notify } from '../events/notices.js';
import { attachmentOf } from './attachment-requests.js';
import type { ContainerNetworks } from './container-networks.js';
import { useNotice, type PredefinedIds } from './network-events.js';
import { predefinedNetwork } from './network-ids.js';

export class ConnectDto {
  @IsString() Container!: string;
  @IsOptional() @IsObject() EndpointConfig?: object | null;
}

export class DisconnectDto {
  @IsString() Container!: string;
  @IsOptional() @IsBoolean() Force?: boolean;
}

export interface AttachmentRouteOptions {
  containers: ContainerNetworks;
  /** Throws `not-found`. */
  findContainer(reference: string): ContainerState;
  predefined: PredefinedIds;
  notify: Notify;
}

export function attachmentRoutes(options: AttachmentRouteOptions): Route[] {
  const { containers } = options;
  const tell = (
    action: 'connect' | 'disconnect',
    { config, pid }: ContainerState,
    link: ContainerInterface,
  ): void => {
    // A stopped container is not connected yet. The event is emitted when it starts.
    if (pid !== 0) options.notify(useNotice(action, config.id, link, options.predefined));
  };
  return [
    {
      method: 'POST',
      path: '/networks/:id/connect',
      async handler(request, response) {
        const body = validateBody(ConnectDto, await request.json());
        const network = networkIn(request.params, options.predefined);
        const attachment = attachmentOf(network, body.EndpointConfig, 'EndpointConfig');
        refuseAlone(network);
        const state = options.findContainer(body.Container);
        const link = await containers.connect(state.config.id, attachment);
        tell('connect', state, link);
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/networks/:id/disconnect',
      async handler(request, response) {
        const body = validateBody(DisconnectDto, await request.json());
        const network = networkIn(request.params, options.predefined);
        refuseAlone(network);
        const state = options.findContainer(body.Container);
        tell('disconnect', state, await containers.disconnect(state.config.id, network));
        response.empty(200);
      },
    },
  ];
}

function networkIn({ id: reference = '' }: Record<string, string>, ids: PredefinedIds): string {
  return predefinedNetwork(ids, reference) ?? reference;
}

/** Rejects `host` and `none`. A container on either of them has no other network for its whole life. */
function refuseAlone(network: string): void {
  if (network === 'host')
    throw invalidArgument('container cannot be disconnected from host network or connected to host network');
  if (network === 'none')
    throw invalidArgument(
      'container cannot be connected to multiple networks with one of the networks in private (none) mode',
    );
}
