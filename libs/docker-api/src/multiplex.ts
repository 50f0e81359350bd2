/** The framing of Docker's output streams without a TTY: stream number, three zero bytes, length, data. */
export function multiplexFrame(stream: 0 | 1 | 2, data: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(8 + data.length);
  frame.writeUInt32BE(stream << 24, 0);
  frame.writeUInt32BE(data.length, 4);
  frame.set(data, 8);
  return frame;
}

export interface DemultiplexedFrame {
  stream: 0 | 1 | 2;
  data: Buffer;
}

const frameBytesMax = 64 * 1024 * 1024;

/**
 * Splits a multiplexed stream into frames, wherever its chunks begin and end. Throws if the bytes are not valid frames.
 */
export class Demultiplexer {
  #buffered: Buffer = Buffer.alloc(0);

  push(chunk: Buffer): DemultiplexedFrame[] {
    this.#buffered = this.#buffered.length === 0 ? chunk : Buffer.concat([this.#buffered, chunk]);
    const frames: DemultiplexedFrame[] = [];
    while (this.#buffered.length >= 8) {
      const stream = this.#buffered.readUInt8(0);
      const length = this.#buffered.readUInt32BE(4);
      if (stream > 2 || length > frameBytesMax)
        throw new Error(
          'cannot read the container output: it is not a multiplexed stream of stdout and stderr',
        );
      if (this.#buffered.length < 8 + length) break;
      frames.push({ stream: stream as 0 | 1 | 2, data: this.#buffered.subarray(8, 8 + length) });
      this.#buffered = this.#buffered.subarray(8 + length);
    }
    return frames;
  }
}
