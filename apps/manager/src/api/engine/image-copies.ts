/** Asks the nodes which of them have some images. */
import { forEachLimited } from '#libs/concurrency';
import { heldImagesPath, type ClusterView, type HeldImage, type Node } from '#libs/model';
import type { EngineClient } from './engine-client.js';

export type ImageCopy = HeldImage & { node: Readonly<Node> };

export interface ImageSearch {
  view: ClusterView;
  engines: Pick<EngineClient, 'call'>;
  signal: AbortSignal;
}

const nodesAtOnce = 16;

/** Lists the copies of each image, starting with the one that a new task would use. Nodes that are down are not asked. */
export async function findImageCopies(
  { view, engines, signal }: ImageSearch,
  references: string[],
): Promise<{ copies: Map<string, ImageCopy[]>; silentNodes: Readonly<Node>[] }> {
  const copies = new Map<string, ImageCopy[]>();
  const silentNodes: Readonly<Node>[] = [];
  const nodes = [...view.nodes.all()].filter(({ status }) => status.state !== 'down');
  await forEachLimited(nodes, nodesAtOnce, async (node) => {
    const answer = await engines
      .call(node.id, 'POST', heldImagesPath, references, signal)
      .catch(() => undefined);
    if (answer?.status !== 200) silentNodes.push(node);
    else
      for (const held of answer.body as HeldImage[]) {
        if (!copies.has(held.reference)) copies.set(held.reference, []);
        copies.get(held.reference)!.push({ ...held, node });
      }
  });
  for (const list of copies.values()) list.sort((a, b) => rankOf(a) - rankOf(b) || b.namedAtMs - a.namedAtMs);
  return { copies, silentNodes };
}

/** The order in which tasks resolve a tag: a manager's own image, the registry, a worker's own image. */
function rankOf({ node, isInRegistry }: ImageCopy): number {
  if (isInRegistry) return 1;
  return node.manager === undefined ? 2 : 0;
}
