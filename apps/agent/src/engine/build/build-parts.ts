/** What one build is given. */
import type { Image, ImageWork } from '#libs/images';
import type { Digest, ImageId } from '#libs/model';
import type { BuildClient, BuildContext } from './build-client.js';
import type { BuildOutput } from './build-output.js';
import type { BuildRequest } from './build-request.js';
import type { SourceStep } from './cache-sources.js';
import type { FetchedSource } from './remote-context.js';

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

/** Caches from elsewhere. */
export interface GivenCaches {
  /** `layers`: how many there are before the step. */
  find(key: Digest, layers: number): Promise<SourceStep | undefined>;
  /** Images among what was named as caches. */
  images(): Promise<readonly string[]>;
}

/** A step that is done, for caches that the build writes. */
export interface DoneStep {
  /** Stands for the step and all before it, on any node. */
  key: Digest;
  before: Digest;
  image: ImageId;
}
