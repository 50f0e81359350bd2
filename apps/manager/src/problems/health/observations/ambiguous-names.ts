/**
 * Finds the DNS names that lead some service to several others. Admission warns about them too, but
 * `docker stack deploy` does not print the warnings about a service that it creates. Pure.
 */
import type { ClusterView } from '#libs/model';
import { about, advice, listed, theCluster, type Identified } from '#libs/status';
import { ambiguousNames } from '../../../objects/services/admission/name-rule.js';

export function ambiguousNameFindings(view: ClusterView): Identified[] {
  return ambiguousNames(view).map(({ name, caller, owners }) => {
    const found = advice(
      `The name ${name} is ambiguous: for ${caller}, it may lead to any of ${listed(owners)}. Use the full service names there.`,
    );
    return about('name', theCluster, found, name);
  });
}
