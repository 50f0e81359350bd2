/** A service that publishes a port of the gateway takes it over, and with it the visitors of every stack. Pure. */
import { shownEndpointSpec, type ServiceSpec } from '#libs/model';
import { gatewayPorts } from '../../../traffic/gateway/route-warnings.js';

/**
 * Returns a port that `spec` would take from the gateway. This applies even if the gateway is off, because it may be
 * enabled later. A port that the stored service already has is allowed, so an admin can grant it once.
 */
export function takenGatewayPort(spec: ServiceSpec, stored: ServiceSpec | undefined): number | undefined {
  const claimsOf = (each: ServiceSpec | undefined) =>
    (shownEndpointSpec(each?.EndpointSpec ?? {}).Ports ?? []).filter(
      ({ Protocol, PublishedPort = 0 }) =>
        (Protocol || 'tcp') === 'tcp' && gatewayPorts.includes(PublishedPort),
    );
  const held = claimsOf(stored);
  return claimsOf(spec).find(
    ({ PublishedPort, PublishMode }) =>
      !held.some((port) => port.PublishedPort === PublishedPort && port.PublishMode === PublishMode),
  )?.PublishedPort;
}
