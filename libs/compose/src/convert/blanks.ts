/** Finds the values of a service in which a variable is not set. */
import type { Field } from './field.js';
import type { Blank } from './stack.js';

export function blanksOf(service: Field): Blank[] {
  const each = (list: Field, nameOf: (item: Field) => string) =>
    list.children().map((item): [Field, string] => [item, nameOf(item)]);
  const variables = each(service.get('environment'), ({ key }) => `env ${key}`);
  const values: [Field, string][] = [
    ...variables,
    ...each(service.get('labels'), ({ key }) => `container label ${key}`),
    ...each(service.get('deploy').get('labels'), ({ key }) => `label ${key}`),
    ...each(service.get('volumes'), (mount) => `mount ${mount.get('target').text()}`),
    [service.get('healthcheck').get('test'), 'healthcheck.test'],
    ...['command', 'entrypoint', 'user', 'hostname', 'working_dir'].map((key): [Field, string] => [
      service.get(key),
      key,
    ]),
  ];
  return values.flatMap(([value, field]) => {
    // `environment: [NAME]` passes on the variable of that name.
    const unset = field.startsWith('env ') && !value.isSet ? value.key : value.unsetVariable();
    return unset === undefined ? [] : { at: value.at, unset, field };
  });
}
