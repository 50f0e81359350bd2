/**
 * Settings of `docker run` for which a service spec has no field, such as `--privileged`, `--device`, `--shm-size` and
 * `--pid host`. A container label of the service supplies them, as the JSON `HostConfig` of `POST /containers/create`.
 * Every client can set such a label, with `docker service create --container-label` or `labels:` in a stack file.
 */
import { EnxameError, hostConfigLabel, invalidArgument } from '#libs/model';
import type { HostConfigDto } from '../engine/containers/request/create-body.dto.js';
import { hostConfigNames } from '../engine/containers/request/shown-config.js';

/**
 * The orchestrator controls these fields. For example, a container that restarted or removed itself would no longer
 * match its task.
 */
const ofService = ['AutoRemove', 'Links', 'NetworkMode', 'PortBindings', 'PublishAllPorts', 'RestartPolicy'];

/** Merges the label's settings into the service's own. Lists are concatenated, and for other values the label wins. */
export function withLabel(own: HostConfigDto, label: string | undefined): HostConfigDto {
  if (label === undefined || label.trim() === '') return own;
  const whole: Record<string, unknown> = { ...own };
  for (const [name, value] of Object.entries(fieldsOf(label))) {
    if (ofService.includes(name))
      throw invalid(`${name} is not allowed, because the service controls this setting`);
    if (!hostConfigNames.includes(name)) throw invalid(`${name} is not a HostConfig field`);
    const had = whole[name];
    whole[name] = Array.isArray(had) && Array.isArray(value) ? [...had, ...(value as unknown[])] : value;
  }
  return whole as HostConfigDto;
}

function fieldsOf(label: string): object {
  let fields: unknown;
  try {
    fields = JSON.parse(label);
  } catch (error) {
    throw new EnxameError('invalid-argument', `label ${hostConfigLabel}: must be a JSON object`, {
      cause: error,
    });
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw invalid('must be a JSON object');
  return fields;
}

function invalid(why: string): EnxameError {
  return invalidArgument(`label ${hostConfigLabel}: ${why}`);
}
