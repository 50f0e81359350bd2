/** Converts published ports to the format of Docker's network plugins, which forward them themselves. */
import type { ContainerConfig } from '../contract.js';

/** IANA's numbers, as in IP headers. */
const protocolNumbers: Readonly<Record<string, number>> = { tcp: 6, udp: 17, sctp: 132 };

export interface PluginPorts {
  options: Record<string, unknown>;
  /** Whether any of the node's ports is forwarded to the container. */
  arePublished: boolean;
}

/**
 * Returns the port options to send to plugins. If the container is also on one of the node's own networks, the node
 * publishes the ports instead.
 */
export function portsForPlugins({ network, inspect }: ContainerConfig): PluginPorts {
  const isOfPluginsAlone = network.interfaces.every(({ plugin }) => plugin !== undefined);
  const published = isOfPluginsAlone ? (network.ports ?? []) : [];
  const { ExposedPorts } = (inspect?.config ?? {}) as { ExposedPorts?: object | null };
  const exposed = new Set([
    ...Object.keys(ExposedPorts ?? {}),
    ...published.map(({ containerPort, protocol }) => `${containerPort}/${protocol}`),
  ]);
  return {
    arePublished: published.length > 0,
    options: {
      ...(exposed.size === 0
        ? {}
        : {
            'com.docker.network.endpoint.exposedports': [...exposed].sort().map((text) => {
              const [port, protocol = 'tcp'] = text.split('/');
              return { Proto: protocolNumbers[protocol], Port: Number(port) };
            }),
          }),
      ...(published.length === 0
        ? {}
        : {
            'com.docker.network.portmap': published.map((port) => ({
              Proto: protocolNumbers[port.protocol],
              IP: '',
              Port: port.containerPort,
              HostIP: port.hostAddress ?? '',
              HostPort: port.hostPort,
              HostPortEnd: port.hostPort,
            })),
          }),
    },
  };
}
