/** Reads content that a user supplies into memory, up to a limit, so that it cannot exhaust the agent's memory. */
import { readBytes } from '#libs/http';
import { EnxameError, invalidArgument } from '#libs/model';

export interface WholeFile {
  /** The name in errors. */
  name: string;
  bytesMax: number;
  /** The file's type and size, if its source states them. */
  type?: string;
  sizeBytes?: number;
}

/**
 * Throws `invalid-argument` for a file that is too large or not a regular file. The stated type and size are checked
 * before `open` is called. The bytes are counted too, because a source may send more than it stated.
 */
export async function readWhole(
  { name, bytesMax, type = 'file', sizeBytes = 0 }: WholeFile,
  open: () => AsyncIterable<Uint8Array>,
): Promise<Buffer> {
  const tooLarge = (): EnxameError =>
    invalidArgument(`${name} is larger than the limit of ${bytesMax / 1024 ** 2} MiB`);
  if (type !== 'file') throw invalidArgument(`${name} is not a regular file`);
  if (sizeBytes > bytesMax) throw tooLarge();
  const bytes = await readBytes(open(), bytesMax);
  if (bytes === undefined) throw tooLarge();
  return bytes;
}
