/** Converts a service's `deploy` section, together with the equivalent older keys (`cpus`, `restart`, `scale`). */
import {
  type GenericResource,
  type Placement,
  type ResourceRequirements,
  type RestartPolicy,
  type ServiceMode,
  type TaskSpec,
  type UpdateConfig,
} from '#libs/model';
import { compact, unlessEmpty, type Field } from './field.js';
import { devicesOf } from './devices.js';

/** A service becomes a job if another service waits for it to complete. */
export function modeOf(service: Field, isAwaited: boolean): ServiceMode {
  // A scheduled run has one task anyway, and without its schedule the job must not run.
  if (service.isJob) return { Replicated: { Replicas: 0 } };
  const deploy = service.get('deploy');
  const mode =
    deploy.get('mode').oneOf('replicated', 'global', 'replicated-job', 'global-job') ?? 'replicated';
  const replicas = either(deploy.get('replicas'), service.get('scale'));
  const isJob = isAwaited || mode.endsWith('-job');
  if (mode.startsWith('global')) {
    replicas.ignore('a global service runs one task on every node');
    return isJob ? { GlobalJob: {} } : { Global: {} };
  }
  const count = replicas.integer() ?? 1;
  return isJob
    ? { ReplicatedJob: { MaxConcurrent: count, TotalCompletions: count } }
    : { Replicated: { Replicas: count } };
}

export function restartPolicyOf(service: Field, isAwaited: boolean): RestartPolicy | undefined {
  const [policy, restart] = [service.get('deploy').get('restart_policy'), service.get('restart')];
  if (policy.isSet) {
    restart.ignore('deploy.restart_policy takes precedence');
    return compact({
      Condition: policy.get('condition').oneOf('none', 'on-failure', 'any'),
      Delay: policy.get('delay').nanoseconds(),
      MaxAttempts: policy.get('max_attempts').integer(),
      Window: policy.get('window').nanoseconds(),
    });
  }
  const text = restart.text();
  if (text === 'always' || text === 'unless-stopped') return { Condition: 'any' };
  const onFailure = /^on-failure(?::(\d{1,9}))?$/.exec(text ?? '');
  if (onFailure)
    return compact<RestartPolicy>({
      Condition: 'on-failure',
      MaxAttempts: Number(onFailure[1]) || undefined,
    });
  if (text !== undefined && text !== 'no' && text !== 'false')
    restart.fail('expected "no", "always", "unless-stopped" or "on-failure[:ATTEMPTS]"');
  return isAwaited || text !== undefined ? { Condition: 'none' } : undefined;
}

export function updateConfigOf(field: Field): UpdateConfig | undefined {
  if (!field.isSet) return undefined;
  return compact({
    Parallelism: field.get('parallelism').integer() ?? 1,
    Delay: field.get('delay').nanoseconds() || undefined,
    FailureAction: field.get('failure_action').oneOf('pause', 'continue', 'rollback'),
    Monitor: field.get('monitor').nanoseconds() || undefined,
    MaxFailureRatio: field.get('max_failure_ratio').number() ?? 0,
    Order: field.get('order').oneOf('stop-first', 'start-first'),
  });
}

export function resourcesOf(service: Field): ResourceRequirements {
  const resources = service.get('deploy').get('resources');
  const [limits, reservations] = [resources.get('limits'), resources.get('reservations')];
  const memory = either(limits.get('memory'), service.get('mem_limit')).bytes() || undefined;
  const Limits = {
    NanoCPUs: nanoCpusOf(either(limits.get('cpus'), service.get('cpus'))),
    MemoryBytes: memory,
    Pids: either(limits.get('pids'), service.get('pids_limit')).integer(-1) || undefined,
  };
  const Reservations = {
    NanoCPUs: nanoCpusOf(reservations.get('cpus')),
    MemoryBytes: either(reservations.get('memory'), service.get('mem_reservation')).bytes() || undefined,
    GenericResources: reservations
      .get('generic_resources')
      .children()
      .map((each) => each.get('discrete_resource_spec'))
      .map(
        (each): GenericResource => ({
          DiscreteResourceSpec: compact({
            Kind: each.get('kind').required(),
            Value: each.get('value').integer() || undefined,
          }),
        }),
      )
      .concat(devicesOf(service).reserved),
  };
  return compact({
    Limits: limits.isSet ? compact(Limits) : unlessEmpty(Limits),
    Reservations: reservations.isSet ? compact(Reservations) : unlessEmpty(Reservations),
    SwapBytes: swapBytesOf(service.get('memswap_limit'), memory),
    MemorySwappiness: service.get('mem_swappiness').integer(0, 100),
  });
}

function nanoCpusOf(field: Field): number | undefined {
  return Math.round((field.number() ?? 0) * 1e9) || undefined;
}

/** Converts Compose's limit for memory plus swap into a service's limit for swap alone. */
function swapBytesOf(field: Field, memoryBytes: number | undefined): number | undefined {
  const total = field.text() === '-1' ? -1 : field.bytes();
  if (!total) return undefined;
  if (memoryBytes === undefined) field.fail('a swap limit needs a memory limit: set mem_limit');
  if (total === -1) return -1;
  return total >= memoryBytes
    ? total - memoryBytes
    : field.fail('must be at least the memory limit, because this value is the total of memory and swap');
}

export function logDriverOf(service: Field): TaskSpec['LogDriver'] {
  const logging = service.get('logging');
  return logging.isSet
    ? compact({ Name: logging.get('driver').text(), Options: unlessEmpty(logging.get('options').mapping()) })
    : undefined;
}

export function placementOf(service: Field): Placement {
  const placement = service.get('deploy').get('placement');
  const [OS, Architecture] = service.get('platform').text()?.split('/') ?? [];
  return compact({
    Constraints: placement.get('constraints').texts(),
    Preferences: placement
      .get('preferences')
      .children()
      .map((preference) => ({ Spread: { SpreadDescriptor: preference.get('spread').required() } })),
    MaxReplicas: placement.get('max_replicas_per_node').integer() || undefined,
    Platforms: OS === undefined ? [] : [compact({ Architecture, OS })],
  });
}

function either(preferred: Field, older: Field): Field {
  if (!preferred.isSet) return older;
  if (older.text() !== preferred.text())
    older.ignore('the equivalent setting under "deploy" takes precedence');
  return preferred;
}
