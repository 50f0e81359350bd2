/** Gives jobs and `pre_start` hooks the shape of services, so that the same code converts all three. */
import { ComposeError } from '../contract.js';
import { merge } from './merge.js';
import { containerKeys } from './schema.js';
import { childOf, entriesOf, mapChildren, quoted, type Value } from './value.js';

/** Returns the services, followed by the jobs. */
export function workloadsOf(model: Value | undefined): [string, Value][] {
  const services = entriesOf(childOf(model, 'services')) ?? new Map<string, Value>();
  const jobs = [...(entriesOf(childOf(model, 'jobs')) ?? [])].map(([key, job]): [string, Value] => {
    if (services.has(key))
      throw new ComposeError(job.at, `${quoted(key)} is both a service and a job. Rename one`);
    return [key, job];
  });
  return [...services, ...jobs];
}

/** `build` says which binds the image replaces, and `deploy` where the hook runs and with which resources. */
const inheritedKeys = [...containerKeys.filter((key) => key !== 'command'), 'build', 'deploy'];

/** Merges each hook over its service, as a later file would be. Uncloud's hook does not inherit the entrypoint. */
export function withWholeHooks(service: Value, finish: (hook: Value) => Value): Value {
  const whole = (hook: Value, omitted?: string): Value => {
    const data = new Map(
      [...(entriesOf(service) ?? [])].filter(([key]) => inheritedKeys.includes(key) && key !== omitted),
    );
    return finish(merge({ data, at: hook.at }, hook));
  };
  return mapChildren(service, (child, key) => {
    if (key === 'pre_start') return mapChildren(child, (hook) => whole(hook));
    return key === 'x-pre_deploy' ? whole(child, 'entrypoint') : child;
  });
}
