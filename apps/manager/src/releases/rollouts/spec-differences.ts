/** What changed between two specs of a service, field by field. The number of replicas is left out. Pure. */
import { specFields, type ServiceSpec } from '#libs/model';
import { shownTo, type Access } from '../../api/routing/index.js';
import type { SpecDifferenceDto } from './rollouts.dto.js';

/** A value that the caller may not see is still reported as changed. */
export function specDifferences(
  access: Access,
  before: ServiceSpec,
  after: ServiceSpec,
): SpecDifferenceDto[] {
  const [old, next] = [specFields(before), specFields(after)];
  const [shownOld, shownNext] = [specFields(shownTo(access, before)), specFields(shownTo(access, after))];
  return [...new Set([...old.keys(), ...next.keys()])]
    .filter((field) => old.get(field) !== next.get(field))
    .sort()
    .map((field) => ({ field, before: shownOld.get(field), after: shownNext.get(field) }));
}
