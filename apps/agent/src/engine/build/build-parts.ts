/** What one build is given. */
import type { Image, ImageWork } from '#libs/images';
import type { BuildClient, BuildContext } from './build-client.js';
import type { BuildOutput } from './build-output.js';
import type { BuildRequest } from './build-request.js';
import type { FetchedSource } from './remote-context.js';
import type { DoneStep, GivenCaches } from './step-cache.js';

export interface BuildParts {
  request: BuildRequest;
  client: BuildClient;
  work: ImageWork;
  context: BuildContext;
  output: BuildOutput;
  signal: AbortSignal;
  caches?: GivenCaches;
  /** Told of each step, for caches that the build writes. */
  onStep?(step: DoneStep): void;
  /** The build takes steps from caches elsewhere, or gives its own to them. */
  hasCaches?: boolean;
  /** Told of each image that the build is made of. */
  onImage?(name: string, image: Image): void;
  /** Told of what comes from git and other servers. */
  onSource?(source: FetchedSource): void;
}
