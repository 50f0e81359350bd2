/**
 * `TaskTemplate.PluginSpec`: a service with the runtime `plugin` installs a plugin on its nodes. Docker's Go clients
 * send its field names in lower case, and its documentation capitalizes them. Both are accepted.
 */
import { parseReference } from '#libs/images/reference';
import { describeError, invalidArgument, type PluginSpec, type ServiceSpec } from '#libs/model';

export const pluginRuntime = 'plugin';
const at = 'TaskTemplate.PluginSpec';

/**
 * Returns a plugin service's spec to store, in global mode, which is its only mode. Returns other specs unchanged.
 * Throws `invalid-argument` with the name of the offending field.
 */
export function withPluginSpec(spec: ServiceSpec): ServiceSpec {
  const { Runtime: runtime, PluginSpec: sent, ContainerSpec: container } = spec.TaskTemplate;
  if (runtime !== pluginRuntime) {
    if (sent === undefined || sent === null) return spec;
    throw invalidArgument(`invalid ${at}: this field requires the Runtime "${pluginRuntime}"`);
  }
  if (container !== undefined && container !== null)
    throw invalidArgument('invalid TaskTemplate: ContainerSpec and PluginSpec are mutually exclusive');
  if (sent === undefined || sent === null) throw invalidArgument(`invalid ${at}: plugin spec must be set`);
  const { Mode: mode = {} } = spec;
  if (Object.keys(mode ?? {}).some((name) => name !== 'Global'))
    throw invalidArgument('invalid Mode: plugins must not use replicated mode');
  return {
    ...spec,
    Mode: { Global: {} },
    TaskTemplate: { ...spec.TaskTemplate, PluginSpec: pluginSpecOf(sent) },
  };
}

function pluginSpecOf(sent: unknown): PluginSpec {
  const fields = membersOf(sent, at);
  const remote = textOf(fields.get('remote'), `${at}.remote`);
  const name = textOf(fields.get('name'), `${at}.name`);
  const privileges = fields.get('privileges') ?? fields.get('pluginprivilege');
  const env = textsOf(fields.get('env'), `${at}.env`);
  const disabled = fields.get('disabled') ?? false;
  if (typeof disabled !== 'boolean') throw invalidArgument(`invalid ${at}.disabled: must be true or false`);
  checkReference(remote, `${at}.remote`);
  if (name !== '') checkReference(name, `${at}.name`);
  return {
    remote,
    ...(name === '' ? {} : { name }),
    ...(privileges === undefined
      ? {}
      : { privileges: listOf(privileges, `${at}.privileges`).map(privilegeOf) }),
    ...(disabled ? { disabled } : {}),
    ...(env.length === 0 ? {} : { env }),
  };
}

function privilegeOf(sent: unknown, index: number): NonNullable<PluginSpec['privileges']>[number] {
  const place = `${at}.privileges[${index}]`;
  const fields = membersOf(sent, place);
  const description = textOf(fields.get('description'), `${place}.description`);
  return {
    name: textOf(fields.get('name'), `${place}.name`),
    ...(description === '' ? {} : { description }),
    value: textsOf(fields.get('value'), `${place}.value`),
  };
}

/** Returns the non-null members, keyed by lower-case name. */
function membersOf(value: unknown, place: string): Map<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalidArgument(`invalid ${place}: must be an object`);
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return new Map(members.map(([name, member]) => [name.toLowerCase(), member as unknown]));
}

function textOf(value: unknown = '', place: string): string {
  if (typeof value !== 'string') throw invalidArgument(`invalid ${place}: must be a string`);
  return value;
}

function listOf(value: unknown = [], place: string): unknown[] {
  if (!Array.isArray(value)) throw invalidArgument(`invalid ${place}: must be a list`);
  return value;
}

function textsOf(value: unknown, place: string): string[] {
  return listOf(value, place).map((each, index) => textOf(each, `${place}[${index}]`));
}

function checkReference(text: string, place: string): void {
  try {
    parseReference(text);
  } catch (error) {
    throw invalidArgument(`invalid ${place}: ${describeError(error)}`);
  }
}
