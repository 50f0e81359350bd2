/** Exports a built image to this node's store, to a registry, or as files to the client. */
import {
  canonicalString,
  compressionOf,
  copyLayer,
  itemOf,
  parseReference,
  type ImageStore,
} from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import type { ProgressStep } from './build-progress.js';
import { sendFolder } from './file-packets.js';
import { isOn, tagsOf } from './frontend-options.js';
import { archiveOf } from './image-archive.js';
import {
  contentOf,
  hasAnnotations,
  needsIndex,
  ownImage,
  wantsDockerTypes,
  type ImageContent,
} from './image-content.js';
import { filesOfResult } from './result-files.js';
import type { ExportParts } from './export-parts.js';
import type { Exporter } from './image-content.js';

type Export = (parts: ExportParts, exporter: Exporter) => Promise<Record<string, string>>;

/** `moby` is the docker driver's name for the node's image store. */
const exporters: Readonly<Record<string, Export>> = {
  moby: toStore,
  image: toStore,
  local: toFolder,
  tar: toArchive,
  oci: toImageArchive,
  docker: toImageArchive,
};

/** Throws if the exporter is invalid, so that the build fails before it runs. */
export function checkExporter({ type, attrs }: Exporter): void {
  if (!Object.hasOwn(exporters, type)) {
    throw new EnxameError(
      'not-implemented',
      `the output type ${type} is not available in this version: use image, oci, docker, local or tar`,
    );
  }
  compressionOf(attrs);
}

/** Returns the exporter response for the client. The exporter must have passed `checkExporter`. */
export function exportResult(parts: ExportParts, exporter: Exporter): Promise<Record<string, string>> {
  return (exporters[exporter.type] as Export)(parts, exporter);
}

function toStore(parts: ExportParts, { attrs }: Exporter): Promise<Record<string, string>> {
  const { images, result, progress, work } = parts;
  const step = progress.step('exporting to image');
  return step.during(async () => {
    const names = tagsOf(attrs['name'] ?? '');
    const pushes = isOn(attrs['push']);
    const { image } = ownImage(result);
    // Provenance that was not explicitly requested is generated only for pushes. In the local store it would only cost
    // time.
    const isAsked = result.images.some(({ provenance }) => provenance?.inlineOnly === false);
    const withProvenance = pushes || isAsked;
    const isPlain = !needsIndex(result, withProvenance) && !hasAnnotations(attrs) && !wantsDockerTypes(attrs);
    const content = isPlain ? undefined : await contentOf(work, result, { attrs, names, withProvenance });
    step.status('exporting layers', { isDone: true });
    step.status(`writing image ${image}`, { isDone: true });
    images.announceBuilt(image);
    for (const tag of names) {
      if (content === undefined) await images.tag(image, tag);
      else await images.tagIndex(tag, storedIndexOf(content));
      step.status(`naming to ${canonicalString(parseReference(tag))}`, { isDone: true });
      if (pushes) await push(parts, step, tag);
    }
    const pushed = pushes && names[0] !== undefined ? images.resolve(names[0])?.digest : undefined;
    return {
      'containerimage.digest': pushed ?? content?.root.described.digest ?? image,
      'containerimage.config.digest': image,
      ...(names.length === 0 ? {} : { 'image.name': attrs['name'] ?? '' }),
    };
  });
}

function storedIndexOf({ root, manifests, blobs, own }: ImageContent): Parameters<ImageStore['tagIndex']>[1] {
  const { digest, mediaType } = own.manifest;
  const ofOwn = new Set([own.image as string, digest, ...own.layers.map((layer) => layer.digest)]);
  const below = [...blobs, ...manifests.map(({ described }) => described)];
  return {
    digest: root.described.digest,
    mediaType: root.described.mediaType,
    image: own.image,
    manifest: { digest, mediaType, layers: own.layers },
    others: below
      .filter((blob) => !ofOwn.has(blob.digest))
      .map((blob) => ({ digest: blob.digest, mediaType: blob.mediaType })),
  };
}

async function push(
  { images, session, signal }: ExportParts,
  step: ProgressStep,
  tag: string,
): Promise<void> {
  const auth = await session.credentialsFor(parseReference(tag).domain);
  const pushing = `pushing ${tag}`;
  step.status(pushing);
  await images.push(tag, { ...(auth === undefined ? {} : { auth }), signal });
  step.status(pushing, { isDone: true });
}

function toFolder(parts: ExportParts, { attrs }: Exporter): Promise<Record<string, string>> {
  const { progress, session } = parts;
  return progress.step('exporting to client directory').during(async () => {
    await sendFolder(session.outputFolder(parts), await filesOfResult(parts, attrs));
    return {};
  });
}

function toArchive(parts: ExportParts, { attrs }: Exporter): Promise<Record<string, string>> {
  const { progress, session } = parts;
  return progress.step('exporting to client tarball').during(async () => {
    const tree = await filesOfResult(parts, attrs);
    const all = itemOf(tree, '', tree.get(''), { keepsOwner: true });
    const options = { intoFolder: true, nowSeconds: 0 };
    await session.sendFile(copyLayer([all], { path: '', existing: [] }, options), parts);
    return {};
  });
}

/** The `docker` format holds a single image, because its readers do not support an index. */
function toImageArchive(parts: ExportParts, { type, attrs }: Exporter): Promise<Record<string, string>> {
  const { progress, session, signal, result, work, nowMs } = parts;
  const isDocker = type === 'docker';
  const step = progress.step(`exporting to ${type} image format`);
  return step.during(async () => {
    if (isDocker && result.isIndex)
      throw invalidArgument(
        'docker exporter does not currently support exporting manifest lists: use type=oci',
      );
    const names = tagsOf(attrs['name'] ?? '');
    const content = await contentOf(work, result, { attrs, names, withProvenance: !isDocker });
    step.status('exporting layers', { isDone: true });
    const { described, bytes } = content.root;
    if (/^(?:0|f|false)$/i.test(attrs['tar'] ?? '')) {
      const target = session.content('export', signal);
      for (const blob of content.blobs) await target.putBlob(blob, () => work.readBlob(blob.digest));
      for (const manifest of content.manifests) await target.putDocument(manifest.bytes);
      await target.putDocument(bytes);
    } else {
      const archive = archiveOf(work, content, { names, isDocker, createdAtMs: nowMs() });
      await session.sendFile(archive, parts);
      step.status('sending tarball', { isDone: true });
    }
    return {
      'containerimage.digest': described.digest,
      'containerimage.descriptor': Buffer.from(JSON.stringify(described)).toString('base64'),
      ...(result.isIndex ? {} : { 'containerimage.config.digest': content.own.image }),
      ...(names.length === 0 ? {} : { 'image.name': attrs['name'] ?? '' }),
    };
  });
}
