/** The inputs that all exporters share. */
import type { ImageStore, ImageWork } from '#libs/images';
import type { BuildProgress } from './build-progress.js';
import type { ClientSession } from './client-sessions.js';
import type { BuildResult } from './image-content.js';

export interface ExportParts {
  images: ImageStore;
  result: BuildResult;
  session: ClientSession;
  work: ImageWork;
  progress: BuildProgress;
  signal: AbortSignal;
  nowMs(): number;
  /** The index of the output among those that the client requested. */
  output: number;
}
