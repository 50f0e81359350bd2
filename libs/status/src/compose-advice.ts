/**
 * Adds the matching change of the Compose file to advice about a stack's service, because the next deployment undoes a
 * `docker service update`. Pure.
 */
import { shellWord, type Found } from './findings/finding.js';

const setLabel = (name: string, value: string): string =>
  `set ${name}: ${JSON.stringify(value)} in deploy.labels`;

const placeOf = (service: string, stack: string): string =>
  `services.${service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service}`;

/**
 * Maps each `docker service update` option that is suggested to the equivalent permanent change in the Compose file.
 */
const changes: [RegExp, (...values: string[]) => string][] = [
  [/ --limit-memory (\w+) /, (size) => `set deploy.resources.limits.memory: ${size}`],
  [/ --label-add '?([^=]+)=(.*?)'? \S+$/, setLabel],
  [/ --label-rm (\S+) /, (name) => `remove ${name} from deploy.labels`],
  [/ --reserve-cpu 0 /, () => 'remove deploy.resources.reservations'],
  [/ --replicas-max-per-node (\d+) /, (count) => `set deploy.placement.max_replicas_per_node: ${count}`],
  [/ --constraint-rm /, () => 'remove the constraint from deploy.placement.constraints'],
  [/ --health-start-period (\w+) /, (period) => `set healthcheck.start_period: ${period}`],
  [
    / --publish-add published=(\d+),target=(\d+)/,
    (port, target) => `publish port ${target} as ${port} in ports`,
  ],
];

/**
 * Returns one sentence for the first command that changes the service's settings. Empty if the service is not in a
 * stack.
 */
export function composeAdvice(
  service: string,
  stack: string | undefined,
  commands: readonly unknown[],
): string[] {
  if (stack === undefined) return [];
  for (const line of commands) {
    const [command = ''] = typeof line === 'string' ? line.split('   # ') : [];
    if (!command.startsWith('docker service update ') || !command.endsWith(` ${service}`)) continue;
    for (const [pattern, describe] of changes) {
      const match = pattern.exec(command);
      if (match)
        return [
          `To make the fix outlast the next deployment, under ${placeOf(service, stack)} in the Compose file: ${describe(...match.slice(1))}`,
        ];
    }
  }
  return [];
}

/**
 * Suggests a label that must not be lost, such as a backup's schedule. A stack's service therefore gets only the line
 * for its Compose file, and no command. `when` describes the case in which to choose this fix over the others.
 */
export function addLabel(
  services: readonly { name: string; stack?: string | undefined }[],
  label: string,
  value: string,
  when?: string,
): Required<Pick<Found, 'commands' | 'details'>> {
  const updates = services
    .filter(({ stack }) => stack === undefined)
    .map(({ name }) => `docker service update --label-add ${shellWord(`${label}=${value}`)} ${name}`);
  const places = services.flatMap(({ name, stack }) => (stack === undefined ? [] : placeOf(name, stack)));
  const change = `${setLabel(label, value)}, and deploy again${when ? ` (${when})` : ''}`;
  return {
    commands: updates.length === 0 ? [] : [updates.join(' && ') + (when ? `   # ${when}` : '')],
    details: places.length === 0 ? [] : [`Under ${places.join(' and ')} in the Compose file: ${change}`],
  };
}
