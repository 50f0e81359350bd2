/** Every `enxame.*` service label, declared once. Other code reads `settingsOf(spec)` and takes names from `serviceLabels`. */
export type { CheckRequest, StatusRange } from './check.js';
export { overlapPolicies } from './cron.js';
export * from './exclusive.js';
export * from './guards.js';
export type { HttpSite } from './http.js';
export { invalidLabel, type Label, type LabelGroup, type Labelled } from './label.js';
export { bindingKey, formatBindings } from './ports.js';
export type { ScaleRange } from './scale.js';
export * from './settings.js';
export { hookNameOf, type Dependency, type StartCondition } from './start-order.js';
export * as labelValues from './values.js';

/** Docker's label for the stack that a service, network, secret or config belongs to. */
export const stackLabel = 'com.docker.stack.namespace';
/** The image as the Compose file names it. */
export const imageLabel = 'com.docker.stack.image';

/**
 * Marks a service that a stack's token created without `stackLabel`. That stack's tokens can access the service, but
 * deployments never prune it.
 */
export const tokenStackLabel = 'com.enxame.token-stack';

/**
 * Marks a service that a deployment or undo has stopped instead of removing it, to keep its anonymous volumes. The rest
 * of its spec is gone.
 */
export const parkedLabel = 'com.enxame.stopped-by-undo';
/** The name of such a service while one in another mode has its own. */
export const formerName = (name: string, mode: string): string => `${name}-was-${mode}`;

/** The stack whose tokens may reach a service with these labels. */
export const ownerStackOf = (labels: Readonly<Record<string, string>> | undefined): string | undefined =>
  labels?.[stackLabel] ?? labels?.[tokenStackLabel];

/** A container label with the settings of `docker run` that a service spec has no field for, as a `HostConfig` in JSON. */
export const hostConfigLabel = 'com.enxame.host-config';
