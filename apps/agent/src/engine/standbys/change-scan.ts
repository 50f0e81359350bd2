/** Finds out whether a pass of the copier changes anything. libs/images/native/transfer.h describes its records. Pure. */

const headBytes = 16;
const kinds = { enter: 1, leave: 2, passEnd: 13 };

export class ChangeScan {
  /** Set by the first record that does more than walk through the directories. */
  hasChange = false;
  hasEnded = false;
  #rest: Buffer = Buffer.alloc(0);

  add(chunk: Buffer): void {
    let rest = Buffer.concat([this.#rest, chunk]);
    while (rest.length >= headBytes && !this.hasChange) {
      const [kind, bytes] = [rest.readUInt16LE(0), headBytes + rest.readUInt16LE(2)];
      this.hasChange = !Object.values(kinds).includes(kind);
      if (rest.length < bytes) break;
      this.hasEnded ||= kind === kinds.passEnd;
      rest = rest.subarray(bytes);
    }
    this.#rest = rest;
  }
}
