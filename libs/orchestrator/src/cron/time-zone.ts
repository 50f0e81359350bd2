/** A time zone's offsets from UTC, from the machine's database. The copy in Node.js, which is never updated, is the fallback. */
import { invalidArgument, memoized, suggestion } from '#libs/model';
import { parseZoneFile } from './zone-file.js';

/** By lower-case name. Creating a formatter takes a millisecond, and there are only a few hundred zones. */
const zones = new Map<string, TimeZone>();
const parsed = memoized((file: Buffer) => ({ offsets: parseZoneFile(file) }));
let readFile: (name: string) => Buffer | undefined = () => undefined;

export class TimeZone {
  readonly name: string;
  /** Undefined for UTC, so that the time zone database is loaded only when it is needed. */
  readonly #format: Intl.DateTimeFormat | undefined;
  /** The name as the database spells it. */
  readonly #fileName: string = 'UTC';

  /** Call once when a program starts. `read` is called often, and should return the same buffer until the file may have changed. */
  static useDatabase(read: typeof readFile): void {
    readFile = read;
  }

  /** Throws `invalid-argument` for a name that is not in the IANA database. */
  static named(name: string): TimeZone {
    const zone = zones.get(name.toLowerCase()) ?? new TimeZone(name);
    zones.set(name.toLowerCase(), zone);
    return zone;
  }

  private constructor(name: string) {
    this.name = name;
    if (name === 'UTC') return;
    try {
      this.#format = new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' });
      this.#fileName = this.#format.resolvedOptions().timeZone;
    } catch {
      const nearest = suggestion(name, Intl.supportedValuesOf('timeZone'), { isCaseSensitive: false });
      throw invalidArgument(
        `unknown time zone "${name.slice(0, 64)}"${nearest || ': use a name such as Europe/Lisbon'}`,
      );
    }
  }

  /** Returns the offset to add to an instant to get the zone's wall time. */
  offsetMs(atMs: number): number {
    if (this.#format === undefined) return 0;
    const file = readFile(this.name) ?? readFile(this.#fileName);
    const offsets = file && parsed(file).offsets;
    if (offsets !== undefined) return offsets(atMs);
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(this.#format.format(atMs)) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  }
}
