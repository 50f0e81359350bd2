/** What every exporter is given. */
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
  /** Number of the output among those that the client asked for. */
  output: number;
}
