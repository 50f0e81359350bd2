/** A build failure with its location in the Dockerfile, which BuildKit clients show with the surrounding lines. */
import { DockerfileError, readLines } from '#libs/images';
import { EnxameError } from '#libs/model';
import { buildkit } from '#libs/rpc';
import type { Metadata } from '@grpc/grpc-js';

export interface DockerfilePlace {
  file: string;
  text: string;
  /** Line number, from 1. */
  line: number;
}

export class DockerfileFailure extends EnxameError {
  constructor(
    cause: EnxameError,
    readonly place: DockerfilePlace,
  ) {
    super(cause.code, cause.message, { cause });
  }
}

/** gRPC's trailer for the details of a status. */
const detailsHeader = 'grpc-status-details-bin';
const sourceType = 'github.com/moby/buildkit/errdefs.Source+json';
/** The location is left out for a larger Dockerfile or message, because trailers must fit an HTTP/2 header block. */
const textBytesMax = 4096;

/** Returns the line numbers of the instruction that starts at line `first`. */
function linesOf(text: string, first: number): number[] {
  return Array.from({ length: lastLineOf(text, first) - first + 1 }, (_, more) => first + more);
}

function lastLineOf(text: string, first: number): number {
  try {
    return readLines(text).lines.find(({ line }) => line === first)?.lastLine ?? first;
  } catch (error) {
    // The failure being reported may be that the file cannot be split into instructions.
    if (error instanceof DockerfileError) return first;
    throw error;
  }
}

export function addPlace(metadata: Metadata, code: number, error: unknown): void {
  if (!(error instanceof DockerfileFailure)) return;
  const { file, text, line } = error.place;
  if (Buffer.byteLength(text) > textBytesMax || error.message.length > textBytesMax) return;
  const source = {
    // The node has no graph that says where the file came from, but clients expect `definition` to be present.
    info: {
      filename: file,
      data: Buffer.from(text).toString('base64'),
      language: 'Dockerfile',
      definition: {},
    },
    ranges: linesOf(text, line).map((each) => ({ start: { line: each }, end: { line: each } })),
  };
  const status = buildkit.gateway.Status.fromPartial({
    code,
    message: error.message,
    details: [{ typeUrl: sourceType, value: Buffer.from(JSON.stringify(source)) }],
  });
  metadata.set(detailsHeader, Buffer.from(buildkit.gateway.Status.encode(status).finish()));
}
