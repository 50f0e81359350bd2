/** The inputs that all exporters share. */
import type { BuildResult } from './image-content.js';
import type { CacheParts } from './cache-imports.js';

export interface ExportParts extends CacheParts {
  result: BuildResult;
  nowMs(): number;
  /** The index of the output among those that the client requested. */
  output: number;
}
