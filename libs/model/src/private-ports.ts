/**
 * Private ports are published ports that are limited to some clients, or to some addresses of the nodes. In case of
 * doubt, a port stays closed.
 */
import type { BalanceItem, PrivatePort } from './assignment.js';
import { bindingKey, serviceLabels, settingsOf, type Labelled } from './labels/index.js';
import type { Service, ServiceEndpoint } from './objects.js';

export function hasPrivatePorts(spec: Labelled | undefined): boolean {
  const { allow, bindings } = serviceLabels.ports;
  return spec !== undefined && (allow.isSetOn(spec) || bindings.isSetOn(spec));
}

export function publishedPortsOf({ endpoint, privatePorts }: BalanceItem): readonly PrivatePort[] {
  return privatePorts === undefined ? endpoint.ports : [...endpoint.ports, ...privatePorts];
}

/** Splits a service's ports into public and private ones, in the form that is sent to nodes. */
export function splitPorts(
  { spec, previousSpec }: Pick<Service, 'spec' | 'previousSpec'>,
  endpoint: ServiceEndpoint,
): Pick<BalanceItem, 'endpoint' | 'privatePorts' | 'allowedClients'> {
  if (!hasPrivatePorts(spec) && !hasPrivatePorts(previousSpec)) return { endpoint };
  const { allow, bindings, error } = settingsOf(spec).ports;
  const asked = new Set(spec.EndpointSpec?.Ports?.map((port) => `${bindingKey(port)} ${port.TargetPort}`));
  const ports: PrivatePort[] = [];
  const privatePorts: PrivatePort[] = [];
  for (const port of error === undefined ? endpoint.ports : []) {
    const key = [port, { ...port, PublishedPort: 0 }]
      .map(bindingKey)
      .find((each) => asked.has(`${each} ${port.TargetPort}`));
    // Skip a port that the spec no longer has. The endpoint lags behind the spec, and a private port that was removed
    // together with its label would be public until the endpoint catches up.
    if (key === undefined) continue;
    const addresses = bindings?.get(key);
    if (addresses !== undefined) privatePorts.push({ ...port, addresses });
    else (allow === undefined ? ports : privatePorts).push(port);
  }
  return { endpoint: { ...endpoint, ports }, privatePorts, ...(allow && { allowedClients: allow }) };
}
