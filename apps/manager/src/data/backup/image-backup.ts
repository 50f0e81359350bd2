/** Stores the images of services that no registry has: those that were built or loaded in the cluster. */
import { describeError, keepDigestsParameter, settingsOf, type ClusterView } from '#libs/model';
import { imageFile, imageTags, ResticError, type ImageSnapshot, type Repository } from '#libs/restic';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { findImageCopies, type ImageCopy } from '../../api/engine/image-copies.js';

export interface ImageBackup {
  view: ClusterView;
  clusterId: string;
  writer: string;
  /** The images that are already in the repository and can be reused. */
  stored: readonly ImageSnapshot[];
  repository: Repository;
  engines: Pick<EngineClient, 'call' | 'open'>;
  signal: AbortSignal;
}

const silenceMsMax = 600_000;

/**
 * Returns the IDs of the images' snapshots. A missing image is returned as a failure instead of thrown, so that the
 * state is still backed up.
 */
export async function backUpImages(backup: ImageBackup): Promise<{ images: string[]; failures: string[] }> {
  const { view, clusterId } = backup;
  const [images, failures]: [string[], string[]] = [[], []];
  const wanted = imagesOfServices(view);
  if (wanted.size === 0) return { images, failures };
  const stored = backup.stored.filter((each) => each.clusterId === clusterId);
  const { copies, silentNodes } = await findImageCopies(backup, [...wanted.keys()]);
  const silentNode = silentNodes[0]?.description.hostname;
  for (const [reference, { isBuilt, isCurrent }] of wanted) {
    const copy = copies.get(reference)?.[0];
    if (copy?.isInRegistry) continue;
    const known = stored.findLast(
      (each) => each.reference === reference && (copy === undefined || each.digest === copy.digest),
    );
    try {
      if (known !== undefined) images.push(known.id);
      else if (copy !== undefined) images.push(await upload(backup, copy));
      else if (isCurrent && silentNode !== undefined)
        throw new Error(`node ${silentNode} did not say whether it has the image`);
      else if (isBuilt) throw new Error('no node has it. Build it again with: enxame deploy --build');
    } catch (error) {
      if (error instanceof ResticError) throw error;
      failures.push(`cannot back up image ${reference}: ${describeError(error)}`);
    }
  }
  return { images, failures };
}

/** The services' images, including those that a rollback would need. */
function imagesOfServices(view: ClusterView): Map<string, { isCurrent: boolean; isBuilt: boolean }> {
  const images = new Map<string, { isCurrent: boolean; isBuilt: boolean }>();
  for (const isCurrent of [false, true])
    for (const { spec, revisionId, previousRevisionId = '' } of view.services.all()) {
      const container = view.revisions.get(isCurrent ? revisionId : previousRevisionId)?.taskTemplate
        .ContainerSpec;
      if (container === undefined) continue;
      for (const { Type, Source } of container.Mounts ?? [])
        if (Type === 'image' && Source) images.set(Source, { isCurrent, isBuilt: false });
      images.set(container.Image, {
        isCurrent,
        isBuilt: isCurrent && container.Image.endsWith(`@${settingsOf(spec).compose.build?.digest}`),
      });
    }
  return images;
}

async function upload(
  { clusterId, writer, repository, engines, signal }: ImageBackup,
  { node, reference, digest }: ImageCopy,
): Promise<string> {
  const query = new URLSearchParams({ names: reference, [keepDigestsParameter]: '1' });
  const stdin = await engines.open(node.id, `/images/get?${query.toString()}`, signal);
  const { hostname } = node.description;
  try {
    if (stdin.statusCode !== 200)
      throw new Error(`node ${hostname} answered with status ${stdin.statusCode}`);
    stdin.setTimeout(silenceMsMax, () => stdin.destroy(new Error(`node ${hostname} stopped sending`)));
    return (
      await repository.backup({
        stdin,
        filename: imageFile,
        tags: imageTags({ clusterId, writer, reference, digest }),
      })
    ).id;
  } finally {
    stdin.destroy();
  }
}
