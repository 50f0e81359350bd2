/** The inputs of one build. */
import type { Image, ImageWork } from '#libs/images';
import type { Digest, ImageId } from '#libs/model';
import type { BuildClient, BuildContext } from './build-client.js';
import type { BuildOutput } from './build-output.js';
import type { BuildRequest } from './build-request.js';
import type { SourceStep } from './cache-sources.js';
import type { FetchedSource } from './repository.js';

export interface BuildParts {
  request: BuildRequest;
  client: BuildClient;
  work: ImageWork;
  context: BuildContext;
  output: BuildOutput;
  signal: AbortSignal;
  caches?: GivenCaches;
  /** Called after each step, so that the step can be exported to a cache. */
  onStep?(step: DoneStep): void;
  /** True if the build imports or exports an external cache. */
  hasCaches?: boolean;
  /** Called for each image that the build uses as an input. */
  onImage?(name: string, image: Image): void;
  /** Called for each source that the build fetches from a git repository or a URL. */
  onSource?(source: FetchedSource): void;
}

/** The external caches that a build imports. */
export interface GivenCaches {
  /** `layers` is the number of layers before the step. */
  find(key: Digest, layers: number): Promise<SourceStep | undefined>;
  /** Returns the names of the imported caches that are plain images, without an inline cache. */
  images(): Promise<readonly string[]>;
}

/** A finished step, for cache exports. */
export interface DoneStep {
  /** Identifies the step and all steps before it. The key is the same on every node. */
  key: Digest;
  before: Digest;
  image: ImageId;
}
