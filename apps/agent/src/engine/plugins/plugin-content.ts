/** A plugin's content, as in registries and `docker plugin create`: a manifest with a configuration and layers. */
import { dockerVersion } from '#libs/configuration';
import {
  choosePlatform,
  digestOf,
  hostPlatform,
  mediaTypes,
  parseManifest,
  pluginConfigType,
  readArchive,
  tarEnd,
  tarHeader,
  tarPadding,
  type ArchiveMember,
  type ContentSource,
  type ImageStore,
  type ImageWork,
  type Manifest,
  type Progress,
  type Reference,
} from '#libs/images';
import { EnxameError, invalidArgument, type Digest, type RegistryAuth } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import { readWhole } from '../build/read-whole.js';
import { readPluginConfig, type PluginConfig } from './plugin-config.js';
import { shortId } from '../build/build-output.js';

const layerType = 'application/vnd.docker.image.rootfs.diff.tar.gzip';
const configFile = { name: "the plugin's config", bytesMax: 4 * 1024 * 1024 };
const membersMax = 1_000_000;
const indexDepthMax = 4;

/** A plugin's stored blobs, which are kept as long as `work` holds them. */
export interface PluginContent {
  config: PluginConfig;
  manifest: Digest;
  layers: Digest[];
  blobs: Digest[];
}

export interface RegistryCall {
  reference: Reference;
  auth: RegistryAuth | undefined;
  signal: AbortSignal;
}

/** `archive`: a tar of `config.json` and `rootfs/`. */
export async function createContent(work: ImageWork, archive: AsyncIterable<Buffer>): Promise<PluginContent> {
  const found: { config?: Buffer } = {};
  const plain = work.unpacked(archive, 'the plugin');
  const layer = await work.addCompressed(rootOf(readArchive(plain, { membersMax }), found));
  if (found.config === undefined) throw invalidArgument('config not found');
  const config: PluginConfig = {
    ...readPluginConfig(found.config),
    DockerVersion: dockerVersion,
    // Like Docker, use the digest of the compressed layer.
    rootfs: { type: 'layers', diff_ids: [layer.digest] },
  };
  const bytes = Buffer.from(JSON.stringify(config));
  const digest = await work.putBlob(bytes);
  const manifest = await work.putBlob(
    Buffer.from(
      JSON.stringify({
        schemaVersion: 2,
        mediaType: mediaTypes.dockerManifest,
        config: { mediaType: pluginConfigType, digest, size: bytes.length },
        layers: [{ mediaType: layerType, ...layer }],
      }),
    ),
  );
  return { config, manifest, layers: [layer.digest], blobs: [digest, layer.digest] };
}

/** Yields the files under `rootfs/` as a separate tar. Stores the content of `config.json` in `found`. */
async function* rootOf(
  members: AsyncIterable<ArchiveMember>,
  found: { config?: Buffer },
): AsyncGenerator<Buffer> {
  let hasRoot = false;
  for await (const member of members) {
    const { name, type, link, sizeBytes, content } = member;
    if (name === 'config.json') found.config = await readWhole({ ...configFile, sizeBytes }, () => content);
    const [top, ...rest] = name.replace(/\/+$/, '').split('/');
    if (top !== 'rootfs') continue;
    hasRoot = true;
    if (rest.length === 0 || type === 'other') continue;
    const target = type === 'link' ? link.replace(/^\/?rootfs\//, '') : link;
    yield tarHeader({ ...member, type, name: rest.join('/'), link: target });
    yield* content;
    yield tarPadding(sizeBytes);
  }
  if (!hasRoot) throw invalidArgument('no rootfs found');
  yield tarEnd;
}

interface Remote {
  source: ContentSource;
  manifest: Manifest;
  bytes: Buffer;
  configBytes: Buffer;
}

function findRemote(images: ImageStore, { reference, auth, signal }: RegistryCall): Promise<Remote> {
  const name = `${reference.domain}/${reference.path}`;
  return images.readRepository(name, { auth, signal, isPlugin: true }, (source) => findIn(source, reference));
}

async function findIn(source: ContentSource, reference: Reference): Promise<Remote> {
  const name = `${reference.domain}/${reference.path}`;
  let next: string = reference.digest ?? reference.tag ?? 'latest';
  for (let depth = 0; depth < indexDepthMax; depth++) {
    const bytes = await source.document(next);
    const document = parseManifest(bytes);
    if (document.kind === 'index') {
      const chosen = choosePlatform(document.manifests, hostPlatform()) ?? document.manifests[0];
      if (chosen === undefined) break;
      next = chosen.digest;
      continue;
    }
    const { mediaType, digest } = document.config;
    if (mediaType !== pluginConfigType)
      throw invalidArgument(`Encountered remote "${mediaType}"(image) when fetching`);
    const configBytes = await readWhole(configFile, () => source.blob(digest));
    if (digestOf(configBytes) !== digest)
      throw new EnxameError('data-damaged', `plugin verification failed for digest ${digest}`);
    return { source, manifest: document, bytes, configBytes };
  }
  throw new EnxameError('not-found', `did not find plugin config for specified reference ${name}`);
}

export async function remoteConfig(images: ImageStore, call: RegistryCall): Promise<PluginConfig> {
  return readPluginConfig((await findRemote(images, call)).configBytes);
}

/** `accept` is called before the layers are downloaded, and throws to reject the plugin. */
export async function pullContent(
  parts: { images: ImageStore; work: ImageWork },
  call: RegistryCall & { progress(line: Progress): void },
  accept: (config: PluginConfig) => void,
): Promise<PluginContent> {
  const { images, work } = parts;
  const { reference, progress } = call;
  const { source, manifest, bytes, configBytes } = await findRemote(images, call);
  const config = readPluginConfig(configBytes);
  accept(config);
  progress({ status: `Pulling from ${reference.path}`, id: reference.digest ?? reference.tag ?? 'latest' });
  const digest = await work.putBlob(bytes);
  progress({ status: `Digest: ${digest}` });
  await work.putBlob(configBytes);
  for (const layer of manifest.layers) {
    const id = shortId(layer.digest);
    progress({ status: 'Pulling fs layer', progressDetail: {}, id });
    await work.takeBlob(layer, () => source.blob(layer.digest));
    progress({ status: 'Download complete', progressDetail: {}, id });
  }
  const layers = manifest.layers.map((layer) => layer.digest);
  return { config, manifest: digest, layers, blobs: [manifest.config.digest, ...layers] };
}

export async function pushContent(
  parts: { images: ImageStore; work: ImageWork },
  call: RegistryCall & { progress(line: Progress): void },
  content: Pick<PluginContent, 'manifest' | 'blobs'>,
): Promise<void> {
  const { images, work } = parts;
  const { reference, auth, signal, progress } = call;
  const name = `${reference.domain}/${reference.path}`;
  progress({ status: `The push refers to repository [${name}]` });
  const target = await images.repository(name, { auth, signal, writes: true, isPlugin: true });
  for (const digest of content.blobs.toReversed()) {
    const id = shortId(digest);
    progress({ status: 'Preparing', progressDetail: {}, id });
    await target.putBlob({ digest, size: work.sizeOf(digest) }, () => work.readBlob(digest));
    progress({ status: 'Pushed', progressDetail: {}, id });
  }
  const bytes = await buffer(work.readBlob(content.manifest));
  const Tag = reference.tag ?? 'latest';
  await target.putDocument(bytes, parseManifest(bytes).mediaType, Tag);
  progress({ status: `${Tag}: digest: ${content.manifest} size: ${bytes.length}` });
  progress({ progressDetail: {}, aux: { Tag, Digest: content.manifest, Size: bytes.length } });
}
