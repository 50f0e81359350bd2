/** A service that publishes a port of the gateway takes it over, and with it the visitors of every stack. Pure. */
import { shownEndpointSpec, type ServiceSpec } from '#libs/model';
import { gatewayPorts } from '../../gateway/route-warnings.js';

/**
 * A port that `spec` would take from the gateway, which may also be enabled later. A service keeps what it has, so an admin can give
 * it the port once.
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
