/** Refuses limits on ports that would not hold, and updates that make a private port public by accident. Pure. */
import {
  bindingKey,
  features,
  hasPrivatePorts,
  hostNetwork,
  invalidArgument,
  serviceLabels,
  settingsOf,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';

const labels = serviceLabels.ports;
const everybody = ['0.0.0.0/0', '::/0'];

export function* privatePortRule({ view, spec, before }: RuleInput): Objections {
  const ports = spec.EndpointSpec?.Ports ?? [];
  if (settingsOf(spec).ports.error !== undefined) return;
  if (before !== undefined) yield* openingRefusal(before.spec, spec);
  if (!hasPrivatePorts(spec)) return;
  const label = labels.allow.isSetOn(spec) ? labels.allow : labels.bindings;
  if (spec.TaskTemplate.Networks?.some(({ Target }) => Target === hostNetwork))
    yield label.invalid(spec, "a task on the host network opens its ports itself. Use the node's firewall");
  if (ports.length === 0)
    yield `label ${label.name} has no effect, because the service publishes no ports. It does not apply to the gateway's routes`;
  const keys = new Set(ports.map(bindingKey));
  const { bindings } = settingsOf(spec).ports;
  const unused = [...(bindings?.keys() ?? [])].find((key) => !keys.has(key));
  const unbound = [...keys].find((key) => !bindings?.has(key));
  if (unused !== undefined && unbound !== undefined)
    yield labels.bindings.invalid(
      spec,
      `the service does not publish port ${unused}, and its port ${unbound} would be open on every address`,
    );
  const older = [...view.nodes.all()].find(
    ({ description }) => !description.features?.includes('private-ports'),
  );
  if (older !== undefined)
    yield `node ${older.description.hostname} keeps private ports closed to everybody until it has Enxame ${features['private-ports']}. Run "enxame upgrade"`;
}

/** `docker stack deploy` silently removes labels and the addresses of ports. A warning would come when the port is already open. */
function* openingRefusal(stored: ServiceSpec, spec: ServiceSpec): Objections {
  const [was, is] = [settingsOf(stored).ports, settingsOf(spec).ports];
  if (is.allow !== undefined) return;
  const losesList = was.allow !== undefined && !everybody.every((range) => was.allow?.includes(range));
  const opened = spec.EndpointSpec?.Ports?.map(bindingKey).find(
    (key) => losesList || (was.bindings?.has(key) && !is.bindings?.has(key)),
  );
  if (opened === undefined) return;
  const lost = losesList ? labels.allow : labels.bindings;
  yield invalidArgument(
    `port ${opened} would become public without the label ${lost.name}=${lost.textIn(stored)}. Keep the label (in a Compose file, under deploy.labels), or open the port with the label ${labels.allow.name}=${everybody.join()}`,
  );
}
