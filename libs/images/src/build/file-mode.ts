/** `--chmod`: octal digits, or the letters of chmod (POSIX, "chmod", operand mode): `+x`, `u=rwX,go=rX`, `g=u`. */
import { EnxameError } from '#libs/model';

export interface FileMode {
  /** Maps a file's current permission bits to its new ones. */
  (before: number, isFolder: boolean): number;
  /** The mode for newly created parent directories. If absent, they get the default mode. */
  ofNewFolders?: number;
}

const modeMax = 0o7777;
const bitsOfWho: Readonly<Record<string, number>> = { u: 0o4700, g: 0o2070, o: 0o1007, a: modeMax };
const bitsOfLetter: Readonly<Record<string, number>> = {
  r: 0o444,
  w: 0o222,
  x: 0o111,
  s: 0o6000,
  t: 0o1000,
};
const shiftOfClass: Readonly<Record<string, number>> = { u: 6, g: 3, o: 0 };

interface Change {
  /** The bits that the change may affect. */
  of: number;
  operator: string;
  letters: string;
}

/** Throws `invalid-argument` with BuildKit's message. */
export function readFileMode(text: string): FileMode {
  if (/^[0-7]{1,6}$/.test(text)) {
    const mode = Number.parseInt(text, 8);
    // BuildKit also applies a file mode such as 640 to new directories, which nobody could then enter. So only use a
    // mode that has an execute bit.
    const isForFolders = (mode & 0o111) !== 0;
    if (mode <= modeMax) return Object.assign(() => mode, isForFolders ? { ofNewFolders: mode } : {});
  }
  const clauses = text.split(',').map((clause) => /^([ugoa]*)((?:[-+=](?:[ugo]|[rwxXst]*))+)$/.exec(clause));
  const changes = clauses.flatMap((clause): Change[] => {
    if (clause === null) {
      throw new EnxameError(
        'invalid-argument',
        `invalid chmod parameter: '${text}'. it should be octal string and between 0 and 07777, or a symbolic mode such as u=rwX,go=rX`,
      );
    }
    const [, who = '', operations = ''] = clause;
    const of = [...(who || 'a')].reduce((bits, letter) => bits | (bitsOfWho[letter] ?? 0), 0);
    const each = operations.matchAll(/([-+=])([^-+=]*)/g);
    return [...each].map(([, operator = '', letters = '']) => ({ of, operator, letters }));
  });
  return (before, isFolder) => changes.reduce((mode, change) => changed(mode, change, isFolder), before);
}

function changed(mode: number, { of, operator, letters }: Change, isFolder: boolean): number {
  const bits = of & bitsOf(letters, mode, isFolder);
  if (operator === '+') return mode | bits;
  if (operator === '-') return mode & ~bits;
  // A directory's set-ID bits change only if `s` is named explicitly.
  return (mode & ~(isFolder ? of & 0o1777 : of)) | bits;
}

function bitsOf(letters: string, mode: number, isFolder: boolean): number {
  const shift = shiftOfClass[letters];
  if (shift !== undefined) return ((mode >> shift) & 7) * 0o111;
  const mayRun = isFolder || (mode & 0o111) !== 0;
  return [...letters].reduce(
    (bits, letter) => bits | (letter === 'X' ? (mayRun ? 0o111 : 0) : (bitsOfLetter[letter] ?? 0)),
    0,
  );
}
