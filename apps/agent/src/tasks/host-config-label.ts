/**
 * Settings of `docker run` that a service spec has no field for: `--privileged`, `--device`, `--shm-size`, `--pid host`,
 * ... A label of the service's containers asks for them, as the `HostConfig` of `POST /containers/create` in JSON. It
 * passes through every client: `docker service create --container-label`, `labels:` of a stack file.
 */
import { EnxameError, hostConfigLabel } from '#libs/model';
import type { HostConfigDto } from '../engine/containers/request/create-body.dto.js';
import { hostConfigNames } from '../engine/containers/request/shown-config.js';

/** The orchestrator decides over them: a container that restarts or removes itself would be none of its tasks. */
const ofService = ['AutoRemove', 'Links', 'NetworkMode', 'PortBindings', 'PublishAllPorts', 'RestartPolicy'];

/** The service's own words with those of the label: lists go together, of single values the label's count. */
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
  return new EnxameError('invalid-argument', `label ${hostConfigLabel}: ${why}`);
}
