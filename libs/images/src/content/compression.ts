/**
 * Layers built on this node are stored uncompressed, and compressed when they leave it. The options use BuildKit's
 * names.
 */
import { EnxameError, type Digest } from '#libs/model';
// Import the whole module: Node.js 20 has no zstd, and a named import of it would keep the program from loading.
import * as zlib from 'node:zlib';
import type { Transform } from 'node:stream';
import type { ContentStore } from './content-store.js';
import type { Lease } from './leases.js';
import { decompress, through } from './decompress.js';
import { isForeign, mediaTypes } from './manifest.js';

export type CompressionType = 'uncompressed' | 'gzip' | 'zstd';

export interface Compression {
  type: CompressionType;
  /** If absent, a fast level is used. */
  level?: number;
  /** Recompress layers that already have a different compression. */
  force: boolean;
}

export interface PackableLayer {
  digest: Digest;
  size: number;
  mediaType: string;
  urls?: string[];
}

export const gzipped: Compression = { type: 'gzip', force: false };

const suffixes: Readonly<Record<CompressionType, string>> = {
  uncompressed: '',
  gzip: '+gzip',
  zstd: '+zstd',
};
const gzipLevel = 5;
const chunkSize = 256 * 1024;

/** `compression`, `compression-level` and `force-compression` of an output. Throws `invalid-argument` or `not-implemented`. */
export function compressionOf(attrs: Readonly<Record<string, string>>): Compression {
  const { compression: type = 'gzip', 'compression-level': level = '', 'force-compression': force } = attrs;
  if (type === 'estargz')
    throw new EnxameError('not-implemented', 'compression=estargz is not available in this version');
  if (type !== 'gzip' && type !== 'zstd' && type !== 'uncompressed')
    throw new EnxameError('invalid-argument', `unsupported compression type ${type}`);
  if (type === 'zstd' && !('createZstdCompress' in zlib))
    throw new EnxameError('not-implemented', 'compression=zstd needs Node.js 22.15 or newer on this node');
  if (!/^\d{0,2}$/.test(level))
    throw new EnxameError('invalid-argument', `non-integer value ${level} specified for compression-level`);
  return {
    type,
    ...(level === '' ? {} : { level: Number(level) }),
    force: force !== undefined && !/^(?:0|f|false)$/i.test(force),
  };
}

function packer({ type, level }: Compression): Transform {
  if (type === 'zstd') {
    const params =
      level === undefined ? {} : { [zlib.constants.ZSTD_c_compressionLevel]: Math.min(level, 22) };
    return zlib.createZstdCompress({ params });
  }
  return zlib.createGzip({ level: Math.min(level ?? gzipLevel, 9), chunkSize });
}

function typeOf(mediaType: string): CompressionType {
  if (/[.+]gzip$/.test(mediaType)) return 'gzip';
  return /[.+]zstd$/.test(mediaType) ? 'zstd' : 'uncompressed';
}

/**
 * Returns the layer with the requested compression, as a new blob if necessary. A layer with a different compression is
 * converted only with `force`.
 */
export async function packedLayer(
  { content, lease }: { content: ContentStore; lease: Lease },
  layer: PackableLayer,
  compression: Compression,
): Promise<PackableLayer> {
  lease.hold(layer.digest);
  const before = typeOf(layer.mediaType);
  const isWanted = before === compression.type || (before !== 'uncompressed' && !compression.force);
  if (isWanted || isForeign(layer)) return layer;
  // Open the layer lazily, so that nothing stays open if the new blob cannot be created.
  async function* repacked(): AsyncGenerator<Buffer> {
    const plain = decompress(content.stream(layer.digest), `the layer ${layer.digest}`);
    yield* compression.type === 'uncompressed' ? plain : compressed(plain, compression);
  }
  const mediaType = `${mediaTypes.ociLayer}${suffixes[compression.type]}`;
  return { ...(await content.write(repacked(), lease)), mediaType };
}

export async function* compressed(
  plain: AsyncIterable<Buffer>,
  compression: Compression,
): AsyncGenerator<Buffer> {
  yield* through(plain, packer(compression));
}
