/** Explains why a task refuses the gateway's connections. Pure. */
import { hasTraefikLabels } from '#libs/gateway';
import { serviceLabels, type ListeningPort, type ServiceSpec } from '#libs/model';
import { listed } from '#libs/status';

const portsShownMax = 3;

export interface PortFault {
  text: string;
  commands: string[];
}

/** Undefined if the task listens on `port`. */
export function wrongPort(
  { Name, Labels = {} }: Pick<ServiceSpec, 'Name' | 'Labels'>,
  port: number,
  listeners: readonly ListeningPort[],
): PortFault | undefined {
  const open = [...new Set(listeners.flatMap((each) => (each.isLoopback ? [] : each.port)))].sort(
    (a, b) => a - b,
  );
  if (open.includes(port)) return undefined;
  const start = `The gateway connects to port ${port}, but the task listens`;
  const local = listeners.find((each) => each.port === port);
  if (local !== undefined)
    return {
      text: `${start} there only on ${local.address ?? 'localhost'}. Make the program listen on 0.0.0.0.`,
      commands: [],
    };
  if (open.length === 0) return { text: `${start} on no port that the gateway can reach.`, commands: [] };
  const shown = open.slice(0, portsShownMax);
  const names = Object.keys(Labels);
  // The pattern also keeps shell characters in a label's name out of the command.
  const written = names.find(
    (name) =>
      /^(enxame\.http|traefik\.http\.services)[\w.-]*\.port$/i.test(name) && Number(Labels[name]) === port,
  );
  const usual = !hasTraefikLabels(Labels)
    ? serviceLabels.http.port.name
    : `traefik.http.services.${Name}.loadbalancer.server.port`;
  return {
    text: `${start} on ${shown.length === 1 ? 'port' : 'ports'} ${listed(shown.map(String))}.`,
    commands: shown.map(
      (each) =>
        `docker service update --label-add ${written ?? usual}=${each} ${Name}   # send the requests to port ${each}`,
    ),
  };
}
