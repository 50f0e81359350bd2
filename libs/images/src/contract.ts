/** The contract between an agent and its image store. */
import type { Digest, ImageId, RegistryAuth } from '#libs/model';
import type { Readable } from 'node:stream';
import type { CopyTarget } from './build/copy.js';
import type { Compression, PackableLayer } from './content/compression.js';
import type { ContentDescriptor, ContentSource, ContentTarget } from './content/content-place.js';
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
  /** The image this one was built on here; absent for those that came from elsewhere. */
  parent?: ImageId;
  /** When a name was last given to it here; 0: never. */
  lastTaggedAtMs: number;
  /** It was fetched for a task, and no user has pulled, loaded, built or tagged it here. */
  isFetchedForTask?: true;
  /** Bytes of all unpacked layers. */
  sizeBytes: number;
  /** Bottom first. `sizeBytes` is that of the unpacked files. */
  layers: { digest: Digest; diffId: Digest; sizeBytes: number; mediaType: string }[];
  config: ImageRunConfig;
  history: ImageHistory[];
}

/** Fields as in the image's configuration. */
export interface ImageHistory {
  created?: string;
  created_by?: string;
  comment?: string;
  empty_layer?: boolean;
  /** Tells a step from others whose `created_by` is the same: `COPY . .` says nothing of the files. */
  enxame_step?: string;
}

export type { RegistryAuth };

/** Another node that can serve blobs over the OCI distribution protocol, mutually authenticated. */
export interface PeerSource {
  /** `https://host:port` of the node's engine port. */
  baseUrl: string;
  /** TLS material for an undici Agent or node:https. */
  tls: { ca: string; cert: string; key: string; servername: string };
  /** Set for a node before 0.3.0, whose tags are missing from the leader's claims: its role. */
  unlisted?: 'manager' | 'worker';
}

/**
 * How a node came by a tag. `user`: built, loaded or tagged there. `pull`: a user pulled or pushed it. `registry`: pulled for
 * a task. `manager`, `worker`: copied from another node, on the word of a manager or only of a worker.
 */
export const tagSources = ['user', 'pull', 'registry', 'manager', 'worker'] as const;
export type TagSource = (typeof tagSources)[number];

/** What a tag means on one node. */
export interface HeldTag {
  /** Of its manifest or index. */
  digest: Digest;
  imageId: ImageId;
  source: TagSource;
  /** When it got this meaning; a copy keeps the time of its original. */
  namedAtMs: number;
  /** Empty for an image that was built for several platforms. */
  architecture: string;
}

export interface TagClaim extends HeldTag {
  /** The node that says so is a manager. */
  isManager: boolean;
}

export interface LocatedImage {
  /** Some of the nodes that have the reference. */
  peers: PeerSource[];
  /** What the tag means on other nodes; empty for a digest. */
  claims: TagClaim[];
  /** This node is a manager. */
  isManager: boolean;
}

export interface ClusterImages {
  /** Undefined outside a cluster, and when no leader answers. `isHeld`: this node has it, and need not wait for workers' lists. */
  locateImage(reference: string, options: { isHeld: boolean }): Promise<LocatedImage | undefined>;
}

export interface PullOptions {
  auth?: RegistryAuth | undefined;
  cluster?: ClusterImages;
  /** Absent: this machine's. */
  platform?: Platform | undefined;
  /** The reference stays with what it leads to, if to nothing: the image is only for a build. */
  keepsNames?: boolean;
  /** For a task: the image that this node has is good enough when it is current, or when the registry fails. */
  forTask?: boolean;
  progress?: (line: Progress) => void;
  signal?: AbortSignal;
}

export interface ImportOptions {
  /** Name of the new image. */
  reference?: string;
  /** Dockerfile instructions for its configuration. */
  changes: readonly string[];
  message: string;
  /** Absent: this machine's. */
  architecture?: string;
}

/** A container that was made of an image. */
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
  /** For programs: the digest of a push, the id of a build. */
  aux?: object;
}

export type ImageEvent = {
  type: 'create' | 'pull' | 'push' | 'load' | 'save' | 'import' | 'tag' | 'untag' | 'delete';
  id: string;
  name: string;
  /** Labels of the image; none once it is gone. */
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
  /** Absent: the image begins from nothing (`FROM scratch`). */
  parent?: ImageId;
  config: ImageRunConfig;
  /** Absent: no file was changed. */
  layer?: StoredLayer;
  createdAtMs: number;
  /** Command in `docker history`. */
  createdBy: string;
  /** `enxame_step` of the history. */
  mark?: string;
  comment?: string;
  author?: string;
  /** Absent: the parent's, or this machine's. */
  architecture?: string;
  os?: string;
  variant?: string;
  /** Key by which a later build finds the image in its cache. */
  buildKey?: string;
}

/** An index and what it leads to. */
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

/** A build, commit or import under way. Images and layers that it made or holds stay until its end, named or not. */
export interface ImageWork {
  /** Keeps an image's blobs and layers. */
  hold(id: ImageId): void;
  findBuilt(parent: ImageId | undefined, buildKey: string): ImageId | undefined;
  /** A layer that an image has; `index` 0 is its bottom. */
  layerOf(id: ImageId, index: number): StoredLayer | undefined;
  /** Stores and unpacks a plain tar as a layer. */
  addLayer(tar: AsyncIterable<Buffer>, what: string): Promise<StoredLayer>;
  /**
   * Makes a layer of a container's changes: the upper folder of its overlay. `mountPlaces` (without a slash in front)
   * are not in it while they are empty.
   */
  packLayer(upperDir: string, mountPlaces?: readonly string[]): Promise<StoredLayer>;
  /** Unpacks a plain tar into a folder of this work alone, which is removed at its end. Returns the path. */
  ownFolder(tar: AsyncIterable<Buffer>, what: string): Promise<string>;
  /** An archive's plain bytes, whichever way it is compressed. */
  unpacked(archive: AsyncIterable<Buffer>, what: string): AsyncGenerator<Buffer>;
  /** The index of a plain tar, to copy files from. */
  sourceTree(tar: AsyncIterable<Buffer>): Promise<SourceTree>;
  /** `sourceTree` of files that come one by one. */
  sourceTreeOf(members: AsyncIterable<SourceMember>): Promise<SourceTree>;
  /**
   * `sourceTree` of a path in an image; `layers` are its `rootLayers`. Names are relative to the path, or with `onTheWay`,
   * as `lookUp` found it, to the image's root.
   */
  imageTree(layers: readonly string[], path: string, onTheWay?: CopyTarget['existing']): Promise<SourceTree>;
  /** Where a path leads in an image. */
  lookUp(layers: readonly string[], path: string): Promise<CopyTarget>;
  addImage(step: NewImageStep): Promise<ImageId>;
  /** An image with the same files and another configuration. */
  addConfig(config: Buffer, of: ImageId): Promise<ImageId>;
  /** A layer for places outside: as it is, or compressed. */
  packedLayer(layer: PackableLayer, compression: Compression): Promise<PackableLayer>;
  /** Unpacks a layer that is brought from outside. Its bytes are asked for only where it is missing. */
  takeLayer(
    blob: Pick<ContentDescriptor, 'digest' | 'size' | 'mediaType'>,
    diffId: Digest,
    read: () => AsyncIterable<Buffer>,
  ): Promise<StoredLayer>;
  /** Brings a blob from outside, and checks it. Its bytes are asked for only where it is missing. */
  takeBlob(
    blob: Pick<ContentDescriptor, 'digest' | 'size'>,
    read: () => AsyncIterable<Buffer>,
  ): Promise<void>;
  /** Holds blobs that may be stored. */
  keepBlobs(digests: readonly Digest[]): void;
  /** Stores a plain tar by gzip alone, without unpacking it. */
  addCompressed(tar: AsyncIterable<Buffer>): Promise<{ digest: Digest; size: number }>;
  /** Unpacks stored layers, bottom first, as one folder that may be changed: `folder`/fs. It is on the disk then. */
  unpackRoot(folder: string, layers: readonly Digest[]): Promise<void>;
  /** Keeps a small document or blob. */
  putBlob(bytes: Buffer): Promise<Digest>;
  /** Bytes of a stored blob; 0 for one that is not. */
  sizeOf(digest: Digest): number;
  /** The bytes of what is held. */
  readBlob(digest: Digest): Readable;
  end(): Promise<void>;
}

export interface ImageStore {
  start(): Promise<void>;
  /** Ends pulls that are running; what is stored stays whole. */
  close(): Promise<void>;
  list(): readonly Image[];
  /**
   * By reference (`demo`, `demo:1`, `demo:1@sha256:..`, `name@sha256:..`), full or unique short id. `platform`: that image
   * of the name's, where it has several and that one.
   */
  find(reference: string, platform?: Platform): Image | undefined;
  /**
   * Loads a docker-archive or an OCI layout, plain or compressed; returns the images. `platform`: of which images are taken.
   * Absent: this machine's, and single images of any.
   */
  load(archive: Readable, progress: (line: Progress) => void, platform?: Platform): Promise<Image[]>;
  /**
   * Makes an image present and current. A tag means what a user made it on a manager, else what the registry says, else what
   * other nodes have. Work on one image is shared. Rejects with `not-found` or `unavailable` in the registry's own words.
   */
  pull(reference: string, options: PullOptions): Promise<Image>;
  /**
   * Sends an image to the registry its name says: one tag, or without one all tags of the repository. Blobs that the
   * registry has are not sent again.
   */
  push(
    reference: string,
    options: { auth?: RegistryAuth; progress?: (line: Progress) => void; signal?: AbortSignal },
  ): Promise<void>;
  /** HTTP client with the node's proxies and certificates, for registries and for whoever else fetches something. */
  readonly outbound: Outbound;
  /**
   * Logs in to a registry: `unauthorized` when it refuses the credentials. Returns the identity token that replaces the
   * password from then on; empty when the registry gives none.
   */
  checkLogin(request: { server: string; auth: RegistryAuth; signal?: AbortSignal }): Promise<string>;
  /** The repository that a reference names, for content that is no image of this node's. `writes`: not only to read. */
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
  /** Repositories whose name holds the term's words, in the registry the term begins with. */
  search(request: {
    term: string;
    limit: number;
    auth?: RegistryAuth;
    signal?: AbortSignal;
  }): Promise<SearchResult[]>;
  /**
   * The archive of `docker save`. Rejects with `not-found` before the first byte when a name is unknown; what the
   * archive needs is kept until it is read or destroyed.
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
   * Unpacks what is not unpacked yet; returns layer folders topmost first, for overlay lower dirs. One at least: an
   * image without layers is an empty folder.
   */
  rootLayers(id: ImageId): Promise<string[]>;
  tag(source: string, target: string): Promise<void>;
  /**
   * Gives a name to an index whose documents and blobs are stored. Here the name stands for the one image, which is shown
   * and run; a push sends all that the index leads to.
   */
  tagIndex(target: string, index: StoredIndex): Promise<void>;
  /** Images that are here as further platforms of a name. */
  furtherPlatforms(): ReadonlySet<ImageId>;
  /**
   * Docker's answer lines of `rmi`. `conflict` when a container or another image needs it. Parents without a name go
   * along, unless `keepParents`.
   */
  remove(
    reference: string,
    options: {
      force: boolean;
      keepParents?: boolean;
      inUse: (id: ImageId) => ImageUse | undefined;
    },
  ): Promise<({ Untagged: string } | { Deleted: string })[]>;
  /** Digest of the manifest or index that a name stands for here, and whether it came from a registry. */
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
  /** Begins to make images. */
  work(): ImageWork;
  /** Direct children that were built on it here. */
  childrenOf(id: ImageId): ImageId[];
  /** Tells watchers about the image that a build has made. */
  announceBuilt(id: ImageId): void;
  watch(listener: (event: ImageEvent) => void): () => void;
}
