/** Recognizes changes of a spec that send clients to other ports of its tasks. */
import type { ServiceSpec } from '#libs/model';
import { canonical } from '../template.js';

/** The labels that name the port or the protocol of a route. */
const listenerLabel = /^enxame\.http(\.port|\.protocol)?$|^traefik\..*\.server\.(port|scheme)$/i;

export function movesPorts(from: Readonly<ServiceSpec>, to: Readonly<ServiceSpec>): boolean {
  const portsOf = ({ Labels = {}, EndpointSpec }: Readonly<ServiceSpec>): string =>
    canonical({
      labels: Object.fromEntries(Object.entries(Labels).filter(([name]) => listenerLabel.test(name))),
      targets: EndpointSpec?.Ports?.map(({ TargetPort }) => TargetPort),
    });
  return portsOf(from) !== portsOf(to);
}
