/** Generates mistyped text: a valid example with a few characters added, dropped or repeated. */
import fc from 'fast-check';

const slips = [
  ...' \t\n\r\0"\'`\\$%{}[]()<>=,:;.*?!#-+^|/@&'.split(''),
  '\ud83d',
  '😀',
  'ß',
  '\ufeff',
  '${',
  '{{',
  '}}',
  '<<',
  '..',
  '-1',
  '0',
  '1e99',
  '99999999999999999999',
  '__proto__',
  'constructor',
  'x'.repeat(5000),
];

export function mistyped(...examples: string[]): fc.Arbitrary<string> {
  const edit = fc.tuple(fc.nat(), fc.constantFrom(0, 0, 1, 3, 1000), fc.constantFrom('', ...slips));
  return fc
    .tuple(fc.constantFrom(...examples), fc.array(edit, { minLength: 1, maxLength: 3 }))
    .map(([example, edits]) =>
      edits.reduce((text, [place, dropped, added]) => {
        const at = place % (text.length + 1);
        return text.slice(0, at) + added + text.slice(at + dropped);
      }, example),
    );
}
