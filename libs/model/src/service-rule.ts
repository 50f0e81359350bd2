/**
 * A feature's rule about the services that the cluster accepts. The manager lists the rules in
 * `objects/services/admission/rules.ts`.
 */
import type { ClusterView } from './changes.js';
import type { ServiceSpec } from './docker-spec.js';
import type { EnxameError } from './errors.js';
import type { Service } from './objects.js';

export interface RuleInput {
  /** The cluster before the write. In a dry run it includes the deployment's earlier steps. */
  view: ClusterView;
  /** With its defaults filled in, and its networks by ID. */
  spec: ServiceSpec;
  /** The stored service. Absent for a new one. */
  before?: Readonly<Service>;
  isRollback?: boolean;
}

/** An error refuses the spec, and a string is a warning. */
export type Objections = Iterable<EnxameError | string>;

export type ServiceRule = (input: RuleInput) => Objections;
