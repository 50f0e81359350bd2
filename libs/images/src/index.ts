export { createImageStore, type ImageStoreOptions } from './image-store.js';
export { DamagedArchive, readArchive, type ArchiveMember } from './archive/tar-reader.js';
export {
  tarEnd,
  tarFile,
  tarHeader,
  tarOfFile,
  tarPadding,
  type WrittenMember,
} from './archive/tar-writer.js';
export { BuildArgs, platformArgs, type GivenArgs } from './build/build-args.js';
export {
  cacheConfigOf,
  cacheDocumentOf,
  createdAnnotationOf,
  readCacheConfig,
  readCacheDocument,
  readInlineCache,
  withInlineCache,
  type CachedStep,
  type CacheLayer,
  type FoundStep,
} from './build/cache-document.js';
export {
  hashOfItems,
  itemOf,
  itemOfBytes,
  selectItems,
  withoutIgnored,
  type CopyItem,
  MissingSource,
} from './build/copy-items.js';
export { fixedPathOf, selectWithParents } from './build/copy-parents.js';
export { checkClassicCopy, copyLayer, folderLayer, type CopyTarget } from './build/copy.js';
export { checkDockerfile, type CheckedWith, type CheckWarning } from './build/dockerfile/checks.js';
export { checkRules, pageOfRule } from './build/dockerfile/check-rules.js';
export { DockerfileError } from './build/dockerfile/dockerfile-error.js';
export type { CommandForm, CopyInstruction, Instruction } from './build/dockerfile/instructions.js';
export { neededStages, stagesNamedBy } from './build/dockerfile/needs.js';
export { outlineOf, targetsOf } from './build/dockerfile/outline.js';
export { readRunMount, type RunMount } from './build/dockerfile/run-mount.js';
export {
  parseDockerfile,
  readTrigger,
  stagesUpTo,
  type Dockerfile,
  type FromInstruction,
  type Stage,
  type StageInstruction,
} from './build/dockerfile/stages.js';
export { substitute, substituteText } from './build/dockerfile/substitution.js';
export { heredocOpenedBy, readLines } from './build/dockerfile/lines.js';
export { readFileMode, type FileMode } from './build/file-mode.js';
export { isIgnored, readIgnoreFile } from './build/ignore-file.js';
export { readBuildText } from './build/build-text.js';
export {
  applyChanges,
  applyConfig,
  argvOfCommand,
  isConfigInstruction,
  shellOf,
  variablesOf,
  workdirOf,
} from './build/run-config.js';
export { hasWildcard, rootedPath } from './build/source/path-walk.js';
export type { SourceEntry, SourceMember, SourceTree } from './build/source/source-tree.js';
export { matchesPattern } from './build/source/file-pattern.js';
export {
  choosePlatform,
  fitsPlatform,
  hostPlatform,
  platformText,
  type Platform,
} from './content/platform.js';
export { compressionOf, gzipped, type Compression } from './content/compression.js';
export type { ContentDescriptor, ContentSource, ContentTarget } from './content/external-content.js';
export { digestOf } from './content/digest.js';
export {
  attestationManifestOf,
  imageManifestOf,
  indexOf,
  statementText,
  type ContentDocument,
  type Statement,
} from './content/image-documents.js';
export { decompress } from './content/decompress.js';
export { parseImageConfig } from './content/image-config.js';
export {
  dockerTypeOf,
  mediaTypes,
  parseManifest,
  pluginConfigType,
  type Manifest,
} from './content/manifest.js';
export { platformOf } from './content/parse-platform.js';
export { ClockEpochs } from './snapshots/clock-epochs.js';
export { TreeMirror, type MirrorPass, type TreeSize } from './snapshots/tree-mirror.js';
export { ViewUnavailable } from './snapshots/copier-process.js';
export { TreeView } from './snapshots/tree-view.js';
export { unmountView } from './layers/unpack-program.js';
export { defaultUnpackProgram, removeTree, writeVolume } from './layers/unpack-program.js';
export { exchange } from './outbound/exchange.js';
export { Outbound, type OutboundOptions } from './outbound/outbound.js';
export * from './contract.js';
export { insecureEntry, loopbackRanges } from './registry/endpoint.js';
export { originHeader, privateHeader } from './registry/client.js';
export {
  canonicalString,
  familiarName,
  familiarString,
  isDigest,
  parseReference,
  repositoryOf,
  withDefaultTag,
  type Reference,
} from './reference/reference.js';
