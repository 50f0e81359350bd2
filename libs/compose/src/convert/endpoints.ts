/** A service's networks and published ports. */
import { bindingKey, bridgeNetwork, formatBindings, hostNetwork, serviceLabels } from '#libs/model';
import type { EndpointSpec, NetworkAttachmentConfig, PortConfig } from '#libs/model';
import { portRange, portsMax } from '../load/short-syntax.js';
import { byText, compact, unlessEmpty, type Field } from './field.js';
import { namespaceOf } from './host-config.js';
import type { Resources } from './resources.js';
import { type OpenPort } from './stack.js';

export function networksOf(service: Field, resources: Resources): NetworkAttachmentConfig[] {
  const [mode, list] = [service.get('network_mode'), service.get('networks')];
  if (namespaceOf(mode) === hostNetwork) {
    list.ignore('network_mode is host');
    return [{ Target: hostNetwork }];
  }
  if (mode.text() === 'none')
    mode.fail('"none" is not supported: to isolate the service, use a network with "internal: true"');
  if (mode.text() !== undefined) mode.ignore("the service joins the project's networks");
  const attachments = list.children().length > 0 ? list.children() : [list.get('default')];
  return attachments
    .map((attachment) => {
      const Target = resources.network(attachment.key, attachment);
      const hasName =
        attachment.get('use_service_name_alias').flag() !== false &&
        Target !== hostNetwork &&
        Target !== bridgeNetwork;
      const ownName = hasName ? [service.key] : [];
      const Aliases = [...attachment.get('aliases').texts(), ...ownName];
      return compact({ Target, Aliases, DriverOpts: unlessEmpty(attachment.get('driver_opts').mapping()) });
    })
    .sort(byText(({ Target }) => Target));
}

/** The addresses that ports are bound to are returned in `labels`, because a service spec has no field for them. */
export function endpointOf(
  service: Field,
  resources: Resources,
): { spec: EndpointSpec; labels?: Record<string, string>; openPorts?: OpenPort[] } {
  const Mode = service.get('deploy').get('endpoint_mode').oneOf('vip', 'dnsrr');
  const list = service.get('ports');
  // `expose` needs no conversion, because every port of a task is open to the other tasks of its networks.
  service.get('expose').skip();
  if (service.get('network_mode').text() === hostNetwork) {
    list.ignore("network_mode is host, so the container listens directly on the node's ports");
    return { spec: compact({ Mode }) };
  }
  const ports = new Map<string, PortConfig>();
  const addresses = new Map<string, string[]>();
  const openPorts: OpenPort[] = [];
  const networks = service
    .get('networks')
    .children()
    .map(({ key }) => key);
  const [usual] = (networks.length > 0 ? networks : ['default']).flatMap(
    (key) => resources.portAddressOf(key) ?? [],
  );
  for (const field of list.children()) {
    const written =
      field
        .get('host_ip')
        .text()
        ?.replace(/^\[|\]$/g, '') ?? usual;
    const address = written ?? '0.0.0.0';
    for (const port of portsOf(field, address, service.key)) {
      ports.set(JSON.stringify(port), port);
      if (written === undefined) openPorts.push({ at: field.at, port, unset: field.unsetVariable() });
      addresses.set(bindingKey(port), [...(addresses.get(bindingKey(port)) ?? []), address]);
    }
    if (ports.size > portsMax) field.fail(`a service can publish at most ${portsMax} ports`);
  }
  const Ports = [...ports.values()].sort(
    (a, b) => (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0) || (a.TargetPort ?? 0) - (b.TargetPort ?? 0),
  );
  const bound = new Map([...addresses].filter(([, all]) => !all.includes('0.0.0.0') && !all.includes('::')));
  return {
    spec: compact({ Mode, Ports }),
    openPorts,
    ...(bound.size > 0 && { labels: { [serviceLabels.ports.bindings.name]: formatBindings(bound) } }),
  };
}

function portsOf(field: Field, address: string, service: string): PortConfig[] {
  if (/^(127\.|::1$|localhost$)/.test(address)) {
    const [target, local = target] = ['target', 'published'].map(
      (key) => field.get(key).text()?.split('-')[0],
    );
    const forward =
      (field.get('protocol').text() ?? 'tcp') === 'tcp'
        ? `. To reach it from your machine: enxame forward ${service} ${local === target ? '' : `${local}:`}${target}`
        : '';
    field.ignore(
      `a port on ${address} is not published. Other services still reach it by the service's name. If it serves a website, add the label ${serviceLabels.http.sites.name}=HOSTNAME${forward}`,
    );
    return [];
  }
  if (address !== '0.0.0.0' && address !== '::')
    field.warn(`the port is published only on a node that has the address ${address}`);
  field.get('app_protocol').skip();
  const published = field.get('published');
  const numbers = portRange(published.text() ?? '0') ?? published.fail('expected a port or a range of ports');
  const port = {
    Name: field.get('name').text(),
    Protocol: field.get('protocol').oneOf('tcp', 'udp', 'sctp') ?? 'tcp',
    TargetPort: field.get('target').integer(1, 65_535) ?? field.fail('"target" is required'),
    PublishMode: field.get('mode').oneOf('ingress', 'host') ?? 'ingress',
  };
  if (numbers.length > 1)
    field.warn(
      `Compose picks one free port of this range. The cluster publishes ${numbers[0]}, for all replicas`,
    );
  return [compact({ ...port, PublishedPort: numbers[0] || undefined })];
}
