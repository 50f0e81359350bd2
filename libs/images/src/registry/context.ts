/** Dependencies of pulls, pushes and the like. */
import type { Limiter } from '#libs/concurrency';
import type { ImageStorage } from '../store/finish-image.js';
import type { Progress } from '../contract.js';
import type { Endpoint, EndpointDependencies } from './endpoint.js';
import type { SharedWork } from './shared-work.js';
import { RegistryClient, type ClientOptions } from './client.js';

const defaultAttemptsMax = 5;
const defaultRetryDelayMs = 250;
/** A peer that fails is not asked again: the next one or the registry is. */
const peerAttemptsMax = 1;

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

/** Returns a client with the node's retry settings, unless `request` has its own. */
export function clientFor(
  context: RegistryContext,
  endpoint: Endpoint,
  request: Pick<ClientOptions, 'reference'> & Partial<ClientOptions>,
): RegistryClient {
  const peer = endpoint.kind === 'peer' && { attemptsMax: peerAttemptsMax };
  return new RegistryClient({ ...retriesOf(context), ...peer, ...request, endpoint });
}
