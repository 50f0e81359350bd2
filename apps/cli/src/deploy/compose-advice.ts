/**
 * Maps the `docker service` flags in the cluster's advice to Compose keys, because the next deployment would undo a
 * change that was made with a flag.
 */

const keysByFlag = new Map(
  Object.entries({
    constraint: 'deploy.placement.constraints',
    'endpoint-mode': 'deploy.endpoint_mode',
    env: 'environment',
    'health-start-period': 'healthcheck.start_period',
    image: 'image',
    label: 'deploy.labels',
    'limit-cpu': 'deploy.resources.limits.cpus',
    'limit-memory': 'deploy.resources.limits.memory',
    mode: 'deploy.mode',
    mount: 'volumes',
    publish: 'ports',
    replicas: 'deploy.replicas',
    'replicas-max-per-node': 'deploy.placement.max_replicas_per_node',
    'reserve-cpu': 'deploy.resources.reservations.cpus',
    'reserve-memory': 'deploy.resources.reservations.memory',
    'update-order': 'deploy.update_config.order',
  }),
);

const flagPattern = /--([a-z]+(?:-[a-z]+)*)/g;
const keyOf = (flag = ''): string | undefined => keysByFlag.get(flag.replace(/-(add|rm)$/, ''));

export function inComposeTerms(advice: string): string {
  return advice
    .replace('create the service with --mode replicated-job', 'set restart: "no"')
    .replace('correct them with --image', 'correct them in the Compose file')
    .replace(/docker service update --with-registry-auth \S+/, 'enxame deploy --with-registry-auth')
    .replace(
      /docker service update((?: --[a-z-]+ (?:'[^']*'|[^\s"]+))+) [\w-]+/g,
      (command, flags: string) => {
        const keys = new Set(Array.from(flags.matchAll(flagPattern), ([, flag]) => keyOf(flag)));
        return keys.has(undefined) ? command : `change ${[...keys].join(' or ')} in the Compose file`;
      },
    )
    .replace(/(?<=\b(?:[Ss]et|[Uu]se|with|or) |\()--([a-z-]+)/g, (text, flag: string) => keyOf(flag) ?? text);
}
