/** Encodes local images as a BuildKit graph, which a client can pass to its next build. Pure. */
import { digestOf } from '#libs/images';
import type { ImageId } from '#libs/model';
import { buildkit } from '#libs/rpc';
import type { BuildResult } from './image-content.js';

const { Definition, Op } = buildkit.graph;
const scheme = 'enxame-image://';

/** Identifies a result within its build. */
export function referenceOf({ images }: Pick<BuildResult, 'images'>): string {
  return images.map(({ image }) => image).join(',');
}

export function graphOf(result: Pick<BuildResult, 'images'>): Buffer {
  const source = Buffer.from(
    Op.encode(Op.fromPartial({ source: { identifier: `${scheme}${referenceOf(result)}` } })).finish(),
  );
  const digest = digestOf(source);
  const output = Buffer.from(Op.encode(Op.fromPartial({ inputs: [{ digest }] })).finish());
  const graph = Definition.fromPartial({ def: [source, output], metadata: { [digest]: {} } });
  return Buffer.from(Definition.encode(graph).finish());
}

/** Returns one image for each platform, or none if `graphOf` did not create the graph. */
export function imagesIn(graph: Buffer): ImageId[] {
  const [first] = Definition.decode(graph).def;
  const identifier = first === undefined ? '' : (Op.decode(first).source?.identifier ?? '');
  return identifier.startsWith(scheme) ? (identifier.slice(scheme.length).split(',') as ImageId[]) : [];
}
