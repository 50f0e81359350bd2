/**
 * The parts of this library that the manager needs to compare specs. The manager imports only this file, so it does not
 * load the YAML parser.
 */
import type { ServiceSpec } from '#libs/model';
import { mountedDataOf } from '../convert/service-data.js';
import { writes } from './data.js';

export { mountedDataOf };
export { consequencesOfChange } from './consequences.js';
export { differences, type Difference } from './differences.js';

/** A spec is undefined if the service does not exist at that time. */
interface SpecChange {
  before?: ServiceSpec;
  after?: ServiceSpec;
}

export function publishedPortsOf(spec: ServiceSpec | undefined): number[] {
  return (spec?.EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort }) => PublishedPort || []);
}

/** True if one service gets a published port or starts writing to data that the other one gives up. */
export function takesOver(taker: SpecChange, giver: SpecChange): boolean {
  const passes = (has: (spec: ServiceSpec | undefined) => boolean): boolean =>
    has(giver.before) && !has(giver.after) && !has(taker.before) && has(taker.after);
  return (
    publishedPortsOf(giver.before).some((port) => passes((spec) => publishedPortsOf(spec).includes(port))) ||
    (giver.before ? mountedDataOf(giver.before) : []).some(({ name }) => passes((spec) => writes(spec, name)))
  );
}
