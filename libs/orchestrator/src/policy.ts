/** A service's restart and update policies, with SwarmKit's defaults applied and durations in milliseconds. */
import {
  nanosecondsPerMillisecond,
  restartDefaults,
  settingsOf,
  stopGracePeriodDefault,
  updateDefaults,
  type RestartPolicy,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
} from '#libs/model';

export interface RestartRules {
  condition: NonNullable<RestartPolicy['Condition']>;
  delayMs: number;
  /** 0 means no limit. */
  maxAttempts: number;
  /** 0 means that attempts never expire. */
  windowMs: number;
}

export interface UpdateRules {
  /** Infinity when all slots may change at once. */
  parallelism: number;
  delayMs: number;
  failureAction: NonNullable<UpdateConfig['FailureAction']>;
  monitorMs: number;
  maxFailureRatio: number;
  order: NonNullable<UpdateConfig['Order']>;
}

export function restartRules(template: TaskSpec | undefined): RestartRules {
  const policy = template?.RestartPolicy;
  return {
    // Docker's clients send an empty condition when it is not set.
    condition: policy?.Condition || restartDefaults.Condition,
    delayMs: milliseconds(policy?.Delay ?? restartDefaults.Delay),
    maxAttempts: policy?.MaxAttempts ?? restartDefaults.MaxAttempts,
    windowMs: milliseconds(policy?.Window ?? restartDefaults.Window),
  };
}

/** A program that exits with 0 and has a restart delay at least this long is assumed to exit on purpose. */
const periodicDelayMsMin = 60_000;

/** The restart condition, with `enxame.restart=unless-done` read as `on-failure`. */
export function restartConditionOf(
  spec: ServiceSpec,
  template = spec.TaskTemplate,
): RestartRules['condition'] {
  const { condition } = restartRules(template);
  return condition === 'any' && settingsOf(spec).compose.restart === 'unless-done' ? 'on-failure' : condition;
}

/** True if exit code 0 means that the program has done its work, rather than that it has stopped working. */
export function exitsOnPurpose(spec: ServiceSpec): boolean {
  return restartConditionOf(spec) !== 'any' || restartRules(spec.TaskTemplate).delayMs >= periodicDelayMsMin;
}

export function updateRules(config: UpdateConfig | undefined): UpdateRules {
  const parallelism = config?.Parallelism ?? updateDefaults.Parallelism;
  return {
    parallelism: parallelism === 0 ? Number.POSITIVE_INFINITY : parallelism,
    delayMs: milliseconds(config?.Delay ?? updateDefaults.Delay),
    failureAction: config?.FailureAction || updateDefaults.FailureAction,
    // In the API, a monitor time of 0 means that it is not set. Monitoring for no time would never see a failure.
    monitorMs: milliseconds(config?.Monitor || updateDefaults.Monitor),
    maxFailureRatio: config?.MaxFailureRatio ?? updateDefaults.MaxFailureRatio,
    order: config?.Order || updateDefaults.Order,
  };
}

export function stopGraceMs(template: TaskSpec | undefined): number {
  return milliseconds(template?.ContainerSpec?.StopGracePeriod ?? stopGracePeriodDefault);
}

function milliseconds(nanoseconds: number): number {
  return nanoseconds / nanosecondsPerMillisecond;
}
