/**
 * Notifies the reader of a growing file: yields `+` when the file has grown and `.` when it is complete. Unread
 * notifications are coalesced. Rejects if the file will never be complete.
 */
const more = Buffer.from('+');
const all = Buffer.from('.');

type News = 'none' | 'grown' | 'whole' | 'failed';

export class Growth implements AsyncIterable<Buffer> {
  #news: News = 'none';
  #reason: unknown;
  #wake: (() => void) | undefined;

  grown(): void {
    if (this.#news === 'none') this.#tell('grown');
  }

  whole(): void {
    if (this.#news !== 'failed') this.#tell('whole');
  }

  fail(reason: unknown): void {
    this.#reason = reason;
    this.#tell('failed');
  }

  #tell(news: News): void {
    this.#news = news;
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      if (this.#news === 'none') await new Promise<void>((fulfil) => (this.#wake = fulfil));
      if (this.#news === 'failed') throw this.#reason;
      if (this.#news === 'whole') {
        yield all;
        return;
      }
      this.#news = 'none';
      yield more;
    }
  }
}
