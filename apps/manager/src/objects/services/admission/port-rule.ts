/**
 * Rejects port restrictions that could not be enforced, and updates that accidentally make a private port public. Pure.
 */
import {
  bindingKey,
  hasPrivatePorts,
  hostNetwork,
  invalidArgument,
  serviceLabels,
  settingsOf,
  type Label,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';

const labels = serviceLabels.ports;
const everybody = ['0.0.0.0/0', '::/0'];

export function* privatePortRule({ spec, before }: RuleInput): Objections {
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
}

/**
 * Rejects an update that would open a private port, because `docker stack deploy` silently removes labels and port
 * addresses. A warning would arrive after the port is open.
 */
function* openingRefusal(stored: ServiceSpec, spec: ServiceSpec): Objections {
  const [was, is] = [settingsOf(stored).ports, settingsOf(spec).ports];
  const keys = spec.EndpointSpec?.Ports?.map(bindingKey) ?? [];
  const refusal = (what: string, lost: Label, opener: string) =>
    invalidArgument(
      `port ${what} without the label ${lost.name}=${lost.textIn(stored)}. Keep the label (in a Compose file, under deploy.labels), or open the port with the label ${opener}`,
    );
  if (is.allow === undefined && was.allow !== undefined && !isOpen(was.allow) && keys.length > 0)
    return yield refusal(
      `${keys[0]} would become public`,
      labels.allow,
      `${labels.allow.name}=${everybody.join()}`,
    );
  // Treat removed address bindings as intended only if this update says so. An allow list that was already there does
  // not.
  const isMeant =
    is.bindings?.size === 0 ||
    (is.allow !== undefined &&
      (is.bindings !== undefined || was.allow === undefined || (isOpen(is.allow) && !isOpen(was.allow))));
  const unbound = keys.find((key) => was.bindings?.has(key) && !is.bindings?.has(key));
  if (unbound === undefined || isMeant) return;
  const opener =
    is.bindings === undefined ? `${labels.bindings.name}=any` : `${labels.allow.name}=${everybody.join()}`;
  yield refusal(`${unbound} would be open on every address`, labels.bindings, opener);
}

const isOpen = (allowed: readonly string[]): boolean => everybody.every((range) => allowed.includes(range));
