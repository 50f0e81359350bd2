/** Keeps a development file from opening a database or a debugger to everybody. */
import { programOnPort, serviceLabels, settingsOf, type PortConfig, type ServiceSpec } from '#libs/model';
import { ComposeError, type Warning } from '../contract.js';
import { compact } from '../convert/field.js';
import type { StackService } from '../convert/stack.js';
import { publicPortsOf } from './label-consequences.js';

const isSame = (a: PortConfig, b: PortConfig): boolean =>
  a.TargetPort === b.TargetPort &&
  (a.PublishedPort || 0) === (b.PublishedPort || 0) &&
  (a.Protocol || 'tcp') === (b.Protocol || 'tcp');

/** `live` has the stack's running services. Throws if a port would be public because a variable is not set. */
export function withoutPrivatePorts(
  { key, spec, openPorts = [] }: StackService,
  live: readonly ServiceSpec[],
): { spec: ServiceSpec; warnings: Warning[] } {
  const { allow } = serviceLabels.ports;
  if (openPorts.length === 0 || settingsOf(spec).ports.allow !== undefined) return { spec, warnings: [] };
  // Admission refuses to open a port that the service itself has kept private.
  const published = live.flatMap((each) =>
    each.Name === spec.Name ? (each.EndpointSpec?.Ports ?? []) : publicPortsOf(each),
  );
  const withheld = openPorts.flatMap(({ at, port, unset }) => {
    if (published.some((each) => isSame(each, port))) return [];
    const target = port.TargetPort!;
    if (unset !== undefined)
      throw new ComposeError(
        at,
        `variable ${unset} is not set, so port ${target} of service ${key} would be public. Set it, or write \${${unset}:-} if it may be empty`,
      );
    const program = programOnPort(target);
    if (program === undefined) return [];
    const entry = `${port.PublishedPort ?? ''}:${target}`;
    const message = `port ${target} of service ${key} is not published, because it usually belongs to ${program}. Other services still reach it, and you do with: enxame forward ${key} ${target}. To publish it, add the label ${allow.name}=ADDRESSES, or write "0.0.0.0:${entry}" for everybody`;
    return { port, warning: { ...at, message } };
  });
  if (withheld.length === 0) return { spec, warnings: [] };
  const Ports = spec.EndpointSpec!.Ports!.filter((each) => !withheld.some(({ port }) => isSame(each, port)));
  return {
    spec: { ...spec, EndpointSpec: compact({ ...spec.EndpointSpec, Ports }) },
    warnings: withheld.map(({ warning }) => warning),
  };
}
