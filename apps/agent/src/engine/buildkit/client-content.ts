/**
 * A client directory that stores blobs by digest: a `type=local` cache, an `oci-layout://` context, or an image output
 * with `tar=false`.
 */
import { digestOf, type ContentDescriptor, type ContentSource, type ContentTarget } from '#libs/images';
import { EnxameError, type Digest } from '#libs/model';
import { buildkit, type CallMetadata, type ConnectionCalls } from '#libs/rpc';
import { readWhole } from '../build/read-whole.js';

const { ContentService, WriteAction } = buildkit.content;
type WriteContentRequest = buildkit.content.WriteContentRequest;

const storeHeader = 'buildkit-attachable-store-id';
/** Clients accept messages of up to 4 MB. */
const messageBytesMax = 1024 * 1024;
const documentBytesMax = 16 * 1024 * 1024;

export class ClientContent implements ContentSource, ContentTarget {
  readonly #calls: ConnectionCalls;
  readonly #metadata: CallMetadata;
  readonly #signal: AbortSignal;

  /** `store` is `local:` and the directory for a cache, `oci:` and the store's ID for a context, or `export`. */
  constructor(calls: ConnectionCalls, store: string, signal: AbortSignal) {
    this.#calls = calls;
    // Header values are bytes, so send the name's UTF-8 bytes unchanged.
    this.#metadata = { [storeHeader]: Buffer.from(store).toString('latin1') };
    this.#signal = signal;
  }

  async *blob(digest: Digest): AsyncGenerator<Buffer> {
    const call = this.#calls.stream(ContentService.read, this.#metadata, this.#signal);
    await call.send({ digest, offset: 0, size: 0 });
    call.end();
    for await (const { data } of call) yield data;
  }

  async document(reference: string): Promise<Buffer> {
    const file = { name: `blob ${reference} from the client`, bytesMax: documentBytesMax };
    const bytes = await readWhole(file, () => this.blob(reference as Digest));
    if (digestOf(bytes) !== reference)
      throw new EnxameError('data-damaged', `blob ${reference} from the client does not match its digest`);
    return bytes;
  }

  async #has(digest: Digest): Promise<boolean> {
    const call = this.#calls.stream(ContentService.info, this.#metadata, this.#signal);
    await call.send({ digest });
    call.end();
    try {
      for await (const _answer of call) continue;
      return true;
    } catch (error) {
      if (error instanceof EnxameError && error.code === 'not-found') return false;
      throw error;
    }
  }

  async putBlob(
    { digest, size }: Pick<ContentDescriptor, 'digest' | 'size'>,
    read: () => AsyncIterable<Buffer>,
  ): Promise<void> {
    if (await this.#has(digest)) return;
    const call = this.#calls.stream(ContentService.write, this.#metadata, this.#signal);
    const answers = call[Symbol.asyncIterator]();
    const about = { ref: `enxame-${digest}`, total: size, expected: digest };
    const send = async (
      message: Pick<WriteContentRequest, 'action' | 'offset' | 'data'>,
    ): Promise<number> => {
      await call.send({ ...about, ...message });
      const { done, value } = await answers.next();
      if (done === true) throw new EnxameError('unavailable', `the client did not accept blob ${digest}`);
      return value.offset;
    };
    const nothing = Buffer.alloc(0);
    // Any data from an earlier attempt is overwritten.
    await send({ action: WriteAction.STAT, offset: 0, data: nothing });
    let offset = 0;
    for await (const chunk of read()) {
      for (let at = 0; at < chunk.length; at += messageBytesMax) {
        const data = chunk.subarray(at, at + messageBytesMax);
        await send({ action: WriteAction.WRITE, offset, data });
        offset += data.length;
      }
    }
    await send({ action: WriteAction.COMMIT, offset, data: nothing });
    call.end();
    await answers.next();
  }

  putDocument(bytes: Buffer): Promise<void> {
    return this.putBlob({ digest: digestOf(bytes), size: bytes.length }, async function* () {
      yield bytes;
    });
  }
}
