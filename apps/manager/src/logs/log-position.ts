/** How far a task's log has been read, so that it goes on behind the last line when its node is back. Pure. */
export class LogPosition {
  #at = '';
  /** Lines read that carry this time: a program that writes much gives one time to several. */
  #count = 0;
  #repeated = 0;

  /** The query for what is still to come. */
  continued(query: URLSearchParams): URLSearchParams {
    const next = new URLSearchParams(query);
    if (this.#at === '') return next;
    next.delete('tail');
    next.set('since', secondsOf(this.#at));
    // `since` includes its time, so the lines that carry it come once more.
    this.#repeated = this.#count;
    return next;
  }

  /** Notes the next line by its time; false for one that was read before. */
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

/** Seconds with nine decimals: a Date knows no nanoseconds. */
function secondsOf(at: string): string {
  const decimals = /\.(\d{1,9})/.exec(at)?.[1] ?? '';
  return `${Math.floor(Date.parse(at) / 1000)}.${decimals.padEnd(9, '0')}`;
}
