/** Reads a container's log options, such as `--log-opt labels=...`. */
import { logDestinationOf, type LogDestination } from '#libs/docker-api';
import type { ContainerConfig } from '#libs/runtime';

/** Returns the values of `--log-opt`. */
export function logOptions({ inspect }: Pick<ContainerConfig, 'inspect'>): Readonly<Record<string, string>> {
  const shown = inspect?.hostConfig as { LogConfig?: { Config?: Record<string, string> | null } } | undefined;
  return shown?.LogConfig?.Config ?? {};
}

export function logDriverOf({ inspect }: Pick<ContainerConfig, 'inspect'>): string {
  return (inspect?.hostConfig as { LogConfig?: { Type?: string } } | undefined)?.LogConfig?.Type ?? '';
}

/** Returns where the container's log lines are sent. Undefined if its log driver does not send them anywhere. */
export function logDestination(config: Pick<ContainerConfig, 'inspect'>): LogDestination | undefined {
  return logDestinationOf(logDriverOf(config), logOptions(config));
}

/** False if `docker logs` has nothing to read. With a driver that sends lines elsewhere, it reads the local cache. */
export function keepsLog(config: ContainerConfig): boolean {
  if (config.log.driver === 'none') return false;
  return logOptions(config)['cache-disabled'] !== 'true' || logDestination(config) === undefined;
}

/** Returns the attributes of `docker logs --details`: the labels and variables that the log options select. */
export function logAttributes(config: ContainerConfig): Record<string, string> {
  const options = logOptions(config);
  const environment = Object.fromEntries(
    config.env.map((entry) => {
      const at = entry.indexOf('=');
      return at < 0 ? [entry, ''] : [entry.slice(0, at), entry.slice(at + 1)];
    }),
  );
  const picked = {
    ...pick(config.labels, options['labels'], options['labels-regex']),
    ...pick(environment, options['env'], options['env-regex']),
  };
  return Object.fromEntries(Object.entries(picked).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function pick(
  values: Readonly<Record<string, string>>,
  names: string | undefined,
  pattern: string | undefined,
): Record<string, string> {
  const wanted = new Set((names ?? '').split(',').filter((name) => name !== ''));
  const regex = patternOf(pattern);
  return Object.fromEntries(
    Object.entries(values).filter(([name]) => wanted.has(name) || regex?.test(name) === true),
  );
}

function patternOf(text: string | undefined): RegExp | undefined {
  if (text === undefined || text === '') return undefined;
  try {
    return new RegExp(text);
  } catch {
    // A Go regular expression that is invalid in JavaScript matches nothing.
    return undefined;
  }
}
