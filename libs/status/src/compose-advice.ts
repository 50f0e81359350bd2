/** The next deployment undoes a `docker service update`, so advice for a stack's service also gives the line for its Compose file. Pure. */

/**
 * Maps each `docker service update` option that is suggested to the equivalent permanent change in the Compose file.
 */
const changes: [RegExp, (...values: string[]) => string][] = [
  [/ --limit-memory (\w+) /, (size) => `set deploy.resources.limits.memory: ${size}`],
  [
    / --label-add '?([^=]+)=(.*?)'? \S+$/,
    (name, value) => `set ${name}: ${JSON.stringify(value)} in deploy.labels`,
  ],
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
  const key = service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service;
  for (const line of commands) {
    const [command = ''] = typeof line === 'string' ? line.split('   # ') : [];
    if (!command.startsWith('docker service update ') || !command.endsWith(` ${service}`)) continue;
    for (const [pattern, describe] of changes) {
      const match = pattern.exec(command);
      if (match)
        return [
          `To make the fix outlast the next deployment, under services.${key} in the Compose file: ${describe(...match.slice(1))}`,
        ];
    }
  }
  return [];
}
