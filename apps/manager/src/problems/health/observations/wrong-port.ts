/** Explains why a task refuses the gateway's connections. Pure. */
import { hasTraefikLabels } from '#libs/gateway';
import { serviceLabels, type ListeningPort, type ServiceSpec } from '#libs/model';
import { listed } from '#libs/status';

const portsShownMax = 3;

type Spec = Pick<ServiceSpec, 'Name' | 'Labels'>;

export interface PortFault {
  text: string;
  commands: string[];
}

/** Undefined if the task listens on `port`. */
export function wrongPort(
  spec: Spec,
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
  return {
    text: `${start} on ${shown.length === 1 ? 'port' : 'ports'} ${listed(shown.map(String))}.`,
    commands: shown.map(
      (each) =>
        `docker service update --label-add ${labelFor(spec, port, each)} ${spec.Name}   # send the requests to port ${each}`,
    ),
  };
}

/** Returns the `NAME=VALUE`, quoted for a shell, that sends the requests for one port to another. */
function labelFor({ Name, Labels = {} }: Spec, from: number, to: number): string {
  const { sites, port } = serviceLabels.http;
  // If a host name has a port, change that one, because it overrides the port label.
  const hosts = sites.textIn({ Labels }) ?? '';
  const moved = hosts.replace(new RegExp(`:${from}(?=[\\s,/]|$)`, 'g'), `:${to}`);
  if (moved !== hosts) return `'${sites.name}=${moved.replace(/[\s,]+/g, ',').replaceAll("'", "'\\''")}'`;
  // The pattern also keeps shell characters in a label's name out of the command.
  const written = Object.keys(Labels).find(
    (name) =>
      /^(enxame\.http|traefik\.http\.services)[\w.-]*\.port$/i.test(name) && Number(Labels[name]) === from,
  );
  const usual = hasTraefikLabels(Labels)
    ? `traefik.http.services.${Name}.loadbalancer.server.port`
    : port.name;
  return `${written ?? usual}=${to}`;
}
