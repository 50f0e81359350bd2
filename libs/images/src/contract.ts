/** The contract between an agent and its image store. */
import type { Digest, ImageId, RegistryAuth } from '#libs/model';
import type { Readable } from 'node:stream';
import type { CopyTarget } from './build/copy.js';
import type { Compression, PackableLayer } from './content/compression.js';
import type { ContentDescriptor, ContentSource, ContentTarget } from './content/external-content.js';
import type { Platform } from './content/platform.js';
import type { Outbound } from './outbound/outbound.js';
import type { SourceMember, SourceTree } from './build/source/source-tree.js';

/** The part of an OCI image config that says how to run it. Docker's own field names. */
export interface ImageRunConfig {
  Entrypoint?: string[];
  Cmd?: string[];
  Env?: string[];
  User?: string;
  WorkingDir?: string;
  StopSignal?: string;
  /** Shell of the shell form of RUN, CMD and ENTRYPOINT. */
  Shell?: string[];
  /** Instructions for the Dockerfile that builds on this image. */
  OnBuild?: string[];
  ExposedPorts?: Record<string, object>;
  Volumes?: Record<string, object>;
  Labels?: Record<string, string>;
  Healthcheck?: {
    Test?: string[];
    Interval?: number;
    Timeout?: number;
    StartPeriod?: number;
    StartInterval?: number;
    Retries?: number;
  };
}

export interface Image {
  id: ImageId;
  /** Digest of the manifest this node knows the image by. */
  manifestDigest: Digest;
  /** `name:tag` in familiar form (`demo:1`, `localhost:5000/a/b:2`). */
  tags: string[];
  /** `name@sha256:...`. */
  repoDigests: string[];
  createdAtMs: number;
  architecture: string;
  variant?: string;
  os: string;
  author: string;
  dockerVersion: string;
  /** The image that this one was built on. Absent unless it was built on this node or loaded with its parent. */
  parent?: ImageId;
  /** The image adds a layer to its parent outside a build, as `docker commit` does, so it cannot be rebuilt. */
  isCommitted?: true;
  /** When the image was last tagged on this node, or 0 if never. */
  lastTaggedAtMs: number;
  /** The image was fetched for a task or a deployment's build, and no user has pulled, loaded, built or tagged it on this node. */
  isFetchedForTask?: true;
  /** `enxame deploy` built the image, here or on another node. No user has built, tagged, loaded or pushed it on this node. */
  isDeployBuild?: true;
  /** Bytes of all unpacked layers. */
  sizeBytes: number;
  /** Bottom first. `sizeBytes` is that of the unpacked files, and `blobBytes` that of the archive that is stored too. */
  layers: { digest: Digest; diffId: Digest; sizeBytes: number; blobBytes: number; mediaType: string }[];
  config: ImageRunConfig;
  history: ImageHistory[];
}

/** Fields as in the image's configuration. */
export interface ImageHistory {
  created?: string;
  created_by?: string;
  comment?: string;
  empty_layer?: boolean;
  /** Distinguishes steps with the same `created_by`, because `COPY . .` does not identify the files. */
  enxame_step?: string;
}

export type { RegistryAuth };

/** Another node that can serve blobs over the OCI distribution protocol, mutually authenticated. */
export interface PeerSource {
  /** `https://host:port` of the node's engine port. */
  baseUrl: string;
  /** TLS material for an undici Agent or node:https. */
  tls: { ca: string; cert: string; key: string; servername: string };
}

/**
 * How a node got a tag. `user`: built, loaded or tagged there. `pull`: a user pulled or pushed it. `registry`: pulled
 * for a task. `manager`, `worker`: copied from another node, based on a manager's claim or only a worker's.
 */
export const tagSources = ['user', 'pull', 'registry', 'manager', 'worker'] as const;
export type TagSource = (typeof tagSources)[number];

/** The image that a tag refers to on one node. */
export interface HeldTag {
  /** The digest of the manifest or index. */
  digest: Digest;
  imageId: ImageId;
  source: TagSource;
  /** When the tag was set to this image. A copy keeps the time of its original. */
  namedAtMs: number;
  /** Empty for an image that was built for several platforms. */
  architecture: string;
}

export interface TagClaim extends HeldTag {
  /** True if the claiming node is a manager. */
  isManager: boolean;
}

export interface LocatedImage {
  /** Some of the nodes that have the reference. */
  peers: PeerSource[];
  /** The images that the tag refers to on other nodes. Empty for a digest. */
  claims: TagClaim[];
  /** This node is a manager. */
  isManager: boolean;
}

export interface ClusterImages {
  /**
   * Returns undefined outside a cluster or if no leader answers. `isHeld` means that this node has the image, and so
   * need not wait for the workers' lists.
   */
  locateImage(reference: string, options: { isHeld: boolean }): Promise<LocatedImage | undefined>;
}

export interface PullOptions {
  auth?: RegistryAuth | undefined;
  cluster?: ClusterImages;
  /** Defaults to this machine's platform. */
  platform?: Platform | undefined;
  /** Do not create or move the name, because the image is only needed for a build. */
  keepsNames?: boolean;
  /** The pull is for a task, so the local image is used if it is current or if the registry fails. */
  forTask?: boolean;
  /** The image is the base of a build by `enxame deploy`. It is marked `isFetchedForTask`, unless a user has asked for it too. */
  forDeploy?: boolean | undefined;
  progress?: (line: Progress) => void;
  signal?: AbortSignal;
}

export interface ImportOptions {
  /** Name of the new image. */
  reference?: string;
  /** Dockerfile instructions for its configuration. */
  changes: readonly string[];
  message: string;
  /** Defaults to this machine's architecture. */
  architecture?: string;
}

/** A container that was created from an image. */
export interface ImageUse {
  container: string;
  running: boolean;
  /** References by which the image's containers were created: names or ids. */
  references?: readonly string[];
}

/** A repository that a search found. */
export interface SearchResult {
  name: string;
  description: string;
  starCount: number;
  isOfficial: boolean;
}

/** A line of Docker's progress stream. */
export interface Progress {
  status?: string;
  id?: string;
  progressDetail?: { current?: number; total?: number };
  stream?: string;
  /** Machine-readable data, such as the digest of a push or the ID of a build. */
  aux?: object;
}

export type ImageEvent = {
  type: 'create' | 'pull' | 'push' | 'load' | 'save' | 'import' | 'tag' | 'untag' | 'delete';
  id: string;
  name: string;
  /** The image's labels. Empty once the image is deleted. */
  labels: Readonly<Record<string, string>>;
  atMs: number;
};

/** A layer that is stored and unpacked. Layers made here are not compressed: their diff id is their blob's digest. */
export interface StoredLayer {
  digest: Digest;
  diffId: Digest;
  sizeBytes: number;
  mediaType: string;
}

/** A new image on top of its parent, as a step of a build makes it. */
export interface NewImageStep {
  /** Absent for `FROM scratch`. */
  parent?: ImageId;
  config: ImageRunConfig;
  /** Absent if the step changed no files. */
  layer?: StoredLayer;
  createdAtMs: number;
  /** Command in `docker history`. */
  createdBy: string;
  /** `enxame_step` of the history. */
  mark?: string;
  comment?: string;
  author?: string;
  /** Defaults to the parent's, or else to this machine's. */
  architecture?: string;
  os?: string;
  variant?: string;
  /** Key by which a later build finds the image in its cache. */
  buildKey?: string;
}

/** An index and the content that it refers to. */
export interface StoredIndex {
  digest: Digest;
  mediaType: string;
  image: ImageId;
  /** The image's manifest in the index. */
  manifest: StoredManifest;
  /** Everything else below the index. */
  others: readonly IndexedBlob[];
}

export interface StoredManifest {
  digest: Digest;
  mediaType: string;
  layers: { digest: Digest; size: number; mediaType: string }[];
}

export interface IndexedBlob {
  digest: Digest;
  mediaType: string;
}

/**
 * A build, commit or import in progress. The images and layers that it creates or holds are kept until it ends, even if
 * they have no name.
 */
export interface ImageWork {
  /** Keeps an image's blobs and layers. */
  hold(id: ImageId): void;
  findBuilt(parent: ImageId | undefined, buildKey: string): ImageId | undefined;
  /** Returns a layer of an image. `index` 0 is the bottom layer. */
  layerOf(id: ImageId, index: number): StoredLayer | undefined;
  /** Stores and unpacks a plain tar as a layer. */
  addLayer(tar: AsyncIterable<Buffer>, what: string): Promise<StoredLayer>;
  /**
   * Creates a layer from a container's changes, which are the upper directory of its overlay. `mountPlaces` are mount
   * points, without a leading slash, and are skipped if empty.
   */
  packLayer(upperDir: string, mountPlaces?: readonly string[]): Promise<StoredLayer>;
  /** Unpacks an uncompressed tar into a private directory that is removed when this work ends. Returns the path. */
  ownFolder(tar: AsyncIterable<Buffer>, what: string): Promise<string>;
  /** Decompresses an archive in any supported format. */
  unpacked(archive: AsyncIterable<Buffer>, what: string): AsyncGenerator<Buffer>;
  /** Indexes an uncompressed tar, so that files can be copied from it. */
  sourceTree(tar: AsyncIterable<Buffer>): Promise<SourceTree>;
  /** Like `sourceTree`, for files that arrive individually. */
  sourceTreeOf(members: AsyncIterable<SourceMember>): Promise<SourceTree>;
  /**
   * Like `sourceTree`, for a path in an image. `layers` come from `rootLayers`. Names are relative to the path, or to
   * the image's root if `onTheWay` (from `lookUp`) is given.
   */
  imageTree(layers: readonly string[], path: string, onTheWay?: CopyTarget['existing']): Promise<SourceTree>;
  /** Resolves a path in an image. */
  lookUp(layers: readonly string[], path: string): Promise<CopyTarget>;
  addImage(step: NewImageStep): Promise<ImageId>;
  /** Creates an image with the same layers as `of` and a different configuration. */
  addConfig(config: Buffer, of: ImageId): Promise<ImageId>;
  /** Prepares a layer for export, compressing it if necessary. */
  packedLayer(layer: PackableLayer, compression: Compression): Promise<PackableLayer>;
  /** Stores and unpacks a layer from an external source. `read` is called only if the blob is missing. */
  takeLayer(
    blob: Pick<ContentDescriptor, 'digest' | 'size' | 'mediaType'>,
    diffId: Digest,
    read: () => AsyncIterable<Buffer>,
  ): Promise<StoredLayer>;
  /** Stores and verifies a blob from an external source. `read` is called only if the blob is missing. */
  takeBlob(
    blob: Pick<ContentDescriptor, 'digest' | 'size'>,
    read: () => AsyncIterable<Buffer>,
  ): Promise<void>;
  /** Protects blobs from garbage collection, whether or not they are stored yet. */
  keepBlobs(digests: readonly Digest[]): void;
  /** Compresses a tar with gzip and stores it, without unpacking it. */
  addCompressed(tar: AsyncIterable<Buffer>): Promise<{ digest: Digest; size: number }>;
  /** Unpacks stored layers, bottom first, into one writable directory, `folder`/fs. Resolves when it is on disk. */
  unpackRoot(folder: string, layers: readonly Digest[]): Promise<void>;
  /** Stores a small document or blob. */
  putBlob(bytes: Buffer): Promise<Digest>;
  /** Returns a blob's size in bytes, or 0 if it is not stored. */
  sizeOf(digest: Digest): number;
  /** Streams a blob that this work holds. */
  readBlob(digest: Digest): Readable;
  end(): Promise<void>;
}

export interface ImageStore {
  start(): Promise<void>;
  /** Cancels running pulls. Stored content stays intact. */
  close(): Promise<void>;
  list(): readonly Image[];
  /**
   * Finds an image by reference (`demo`, `demo:1`, `demo:1@sha256:..`, `name@sha256:..`), full ID or unique short ID.
   * If the name has images for several platforms, `platform` selects among them where it can.
   */
  find(reference: string, platform?: Platform): Image | undefined;
  /**
   * Loads a docker-archive or an OCI layout, compressed or not, and returns the images. `platform` selects which images
   * to load. Without it, indexes yield this machine's platform, and single images of any platform are loaded.
   */
  load(archive: Readable, progress: (line: Progress) => void, platform?: Platform): Promise<Image[]>;
  /**
   * Ensures that an image is present and current. A tag resolves to what a user set on a manager, else to the
   * registry's image, else to what other nodes have. Concurrent pulls of one image are shared. Rejects with `not-found`
   * or `unavailable` and the registry's message.
   */
  pull(reference: string, options: PullOptions): Promise<Image>;
  /**
   * Pushes one tag to its registry, or all tags of the repository if the reference has none. Skips blobs that the
   * registry already has.
   */
  push(
    reference: string,
    options: { auth?: RegistryAuth; progress?: (line: Progress) => void; signal?: AbortSignal },
  ): Promise<void>;
  /** An HTTP client with the node's proxies and certificates, for registries and any other downloads. */
  readonly outbound: Outbound;
  /**
   * Logs in to a registry: `unauthorized` when it refuses the credentials. Returns the identity token that replaces the
   * password from then on; empty when the registry gives none.
   */
  checkLogin(request: { server: string; auth: RegistryAuth; signal?: AbortSignal }): Promise<string>;
  /** Opens a repository for content other than this node's images. Set `writes` to request push access. */
  repository(
    reference: string,
    options: { auth?: RegistryAuth | undefined; signal?: AbortSignal; writes?: boolean; isPlugin?: boolean },
  ): Promise<ContentSource & ContentTarget>;
  /** As `repository`, but tries `read` on the registry's mirrors first. */
  readRepository<Found>(
    reference: string,
    options: { auth?: RegistryAuth | undefined; signal?: AbortSignal; isPlugin?: boolean },
    read: (source: ContentSource) => Promise<Found>,
  ): Promise<Found>;
  /** The tags that a repository has in its registry. */
  remoteTags(repository: string, options: { auth?: RegistryAuth; signal?: AbortSignal }): Promise<string[]>;
  /**
   * Searches for repositories whose name contains the term's words. A registry name at the start of the term selects
   * the registry.
   */
  search(request: {
    term: string;
    limit: number;
    auth?: RegistryAuth;
    signal?: AbortSignal;
  }): Promise<SearchResult[]>;
  /**
   * Returns the archive for `docker save`. Rejects with `not-found` before the first byte if a name is unknown. The
   * blobs are protected from garbage collection until the stream is read or destroyed.
   */
  save(names: readonly string[], options?: { keepsDigests?: boolean }): Promise<Readable>;
  /**
   * Resolves a reference without fetching layers, for `/distribution/{name}/json`. Sources are asked in
   * the order of `pull`.
   */
  describeRemote(
    reference: string,
    auth?: RegistryAuth,
    cluster?: ClusterImages,
  ): Promise<{
    mediaType: string;
    digest: Digest;
    size: number;
    platforms: { architecture: string; os: string }[];
  }>;
  /**
   * Unpacks any missing layers and returns their directories, topmost first, as overlay lower directories. An image
   * without layers yields one empty directory.
   */
  rootLayers(id: ImageId): Promise<string[]>;
  /** `forDeploy`: the tag is that of a build which `enxame deploy` asked for. */
  tag(source: string, target: string, options?: { forDeploy?: boolean }): Promise<void>;
  /** Records that an image which was fetched for a task is a copy of a build by `enxame deploy`. */
  markDeployCopy(id: ImageId): Promise<void>;
  /**
   * Tags an index whose documents and blobs are already stored. On this node the name refers to `index.image`, which is
   * listed and run. A push sends everything in the index.
   */
  tagIndex(target: string, index: StoredIndex): Promise<void>;
  /** Returns the images that are stored as additional platforms of a name. */
  furtherPlatforms(): ReadonlySet<ImageId>;
  /**
   * Removes an image and returns Docker's `rmi` response lines. Rejects with `conflict` if a container or another image
   * needs it. Also removes unnamed parents, unless `keepParents` is set.
   */
  remove(
    reference: string,
    options: {
      force: boolean;
      keepParents?: boolean;
      inUse: (id: ImageId) => ImageUse | undefined;
    },
  ): Promise<({ Untagged: string } | { Deleted: string })[]>;
  /**
   * Returns the digest of the manifest or index that a name refers to on this node, and whether it came from a
   * registry.
   */
  resolve(
    reference: string,
  ): { digest: Digest; origin: 'registry' | 'local'; namedAtMs?: number } | undefined;
  /** Every tag of this node, by its familiar name. */
  heldTags(): Map<string, HeldTag>;
  /**
   * For a blob that only private images have: the references under which a task may use one of them. Undefined for every other
   * blob. An image is private when it was pulled with credentials, or is built on one that was.
   */
  privateNamesOf(blob: Digest): string[] | undefined;
  /** A blob's bytes (manifest, config or layer) from an offset on, for peers. `sizeBytes` is the whole blob's. */
  readBlob(
    digest: Digest,
    fromByte?: number,
  ): { stream: Readable; sizeBytes: number; mediaType: string } | undefined;
  /** `docker import`: a root file system in a tar, compressed or not, becomes an image of one layer. */
  importArchive(archive: Readable, options: ImportOptions): Promise<ImageId>;
  /** Starts a build, commit or import. */
  work(): ImageWork;
  /** Returns the images whose `parent` is this image. */
  childrenOf(id: ImageId): ImageId[];
  /** True while a build, pull, push or save is using the image. */
  isBusy(id: ImageId): boolean;
  /** Tells watchers about the image that a build has made. */
  announceBuilt(id: ImageId): void;
  watch(listener: (event: ImageEvent) => void): () => void;
}
