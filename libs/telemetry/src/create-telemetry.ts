import { EnxameError } from '#libs/model';
import { defaultLimits, type TelemetryLimits } from './limits.js';
import { MemoryTelemetry } from './memory-telemetry.js';
import type { Telemetry } from './contract.js';
import { RedisTelemetry } from './redis-telemetry.js';

export interface TelemetryOptions {
  /**
   * A `redis://` or `rediss://` URL, or the path of a unix socket. If absent, telemetry is kept only in this process.
   */
  url?: string;
  /** Keeps clusters that share one Redis apart. */
  keyPrefix?: string;
  limits?: Partial<TelemetryLimits>;
}

/** Throws `invalid-argument` if the address is malformed. An unreachable server never causes an error. */
export function createTelemetry(options: TelemetryOptions = {}): Telemetry {
  const limits = { ...defaultLimits, ...options.limits };
  const { url, keyPrefix = 'enxame' } = options;
  if (url === undefined) return new MemoryTelemetry(limits);
  if (!/^(rediss?:\/\/|\/)/.test(url)) {
    throw new EnxameError(
      'invalid-argument',
      'the Redis address for telemetry must be a redis:// or rediss:// URL or a socket path',
    );
  }
  return new RedisTelemetry(url, keyPrefix, limits);
}
