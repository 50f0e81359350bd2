/** Dependencies of pulls, pushes and the like. */
import type { Limiter } from '#libs/concurrency';
import type { ImageStorage } from '../store/finish-image.js';
import type { Progress } from '../contract.js';
import type { EndpointDependencies } from './endpoint.js';
import type { SharedWork } from './shared-work.js';

const defaultAttemptsMax = 5;
const defaultRetryDelayMs = 250;

export interface RegistryContext extends EndpointDependencies {
  storage: ImageStorage;
  downloads: Limiter;
  /** Layer downloads in progress, each shared by all pulls that need the layer. */
  arrivals: SharedWork<void, Progress>;
  log: (message: string, error: unknown) => void;
}

/** Returns the number of attempts and the first retry delay from the node's settings. */
export function retriesOf({ options }: Pick<RegistryContext, 'options'>): {
  attemptsMax: number;
  retryDelayMs: number;
} {
  const { attemptsMax = defaultAttemptsMax, retryDelayMs = defaultRetryDelayMs } = options;
  return { attemptsMax, retryDelayMs };
}
