/** The images that `enxame deploy` builds are in no registry, so the nodes keep copies of them. */
import type { FeatureItem } from './assignment.js';
import type { NodeId } from './ids.js';

export const builtImagesKind = 'built-images/service';

/**
 * The built images to keep: those of a service's current and previous version, or those of a deployment that an undo
 * may restore.
 */
export interface BuiltImagesItem extends FeatureItem {
  kind: typeof builtImagesKind;
  images: BuiltImage[];
}

export interface BuiltImage {
  /** `NAME@DIGEST`. */
  reference: string;
  /** These nodes fetch the image even if none of their tasks needs it. */
  keepers: NodeId[];
}

/** With this in its query, `GET /distribution/NAME@DIGEST/json` asks no registry and returns `ImageCopies`. */
export const imageCopiesParameter = 'enxame-copies';

export interface ImageCopies {
  /** The number of copies on connected nodes. */
  copies: number;
  /** Zero for an image that the cluster does not keep. */
  wanted: number;
}
