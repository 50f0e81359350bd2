/**
 * Tracks how far a task's log has been read, so that reading resumes after the last line when the node is back. Pure.
 */
export class LogPosition {
  #at = '';
  /**
   * The number of lines read with the timestamp `#at`. A program that writes quickly produces several lines with one
   * timestamp.
   */
  #count = 0;
  #repeated = 0;

  /** Returns the query for the lines that have not been read yet. */
  continued(query: URLSearchParams): URLSearchParams {
    const next = new URLSearchParams(query);
    if (this.#at === '') return next;
    next.delete('tail');
    next.set('since', secondsOf(this.#at));
    // `since` is inclusive, so the lines with this timestamp are sent again.
    this.#repeated = this.#count;
    return next;
  }

  /** Records the next line's timestamp. Returns false if the line was already read. */
  take(at: string): boolean {
    if (at !== this.#at) {
      this.#at = at;
      this.#count = 1;
      this.#repeated = 0;
      return true;
    }
    if (this.#repeated > 0) {
      this.#repeated--;
      return false;
    }
    this.#count++;
    return true;
  }
}

/** Returns seconds with nine decimals. The fraction is copied from the text, because a Date has no nanoseconds. */
function secondsOf(at: string): string {
  const decimals = /\.(\d{1,9})/.exec(at)?.[1] ?? '';
  return `${Math.floor(Date.parse(at) / 1000)}.${decimals.padEnd(9, '0')}`;
}
