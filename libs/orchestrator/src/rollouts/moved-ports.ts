/** Recognizes changes of a spec that send clients to other ports of its tasks. */
import { movesListeners } from '#libs/gateway';
import type { ServiceSpec } from '#libs/model';

const targetsOf = ({ EndpointSpec }: Readonly<ServiceSpec>): string =>
  (EndpointSpec?.Ports ?? []).map(({ TargetPort }) => TargetPort).join();

export function movesPorts(from: Readonly<ServiceSpec>, to: Readonly<ServiceSpec>): boolean {
  return targetsOf(from) !== targetsOf(to) || movesListeners(from, to);
}
