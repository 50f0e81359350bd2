import { expect } from 'chai';
import fc from 'fast-check';
import { readFileMode } from './file-mode.js';

describe('--chmod', () => {
  const table: [text: string, before: number, isFolder: boolean, after: number][] = [
    ['640', 0o777, false, 0o640],
    ['04755', 0o600, false, 0o4755],
    ['+x', 0o644, false, 0o755],
    ['a+x', 0o600, false, 0o711],
    ['go-w', 0o666, false, 0o644],
    ['u=rw,g=r,o=r', 0o777, false, 0o644],
    ['a+X', 0o666, false, 0o666],
    ['a+X', 0o766, false, 0o777],
    ['a+X', 0o600, true, 0o711],
    ['u=rwX,go=rX', 0o700, true, 0o755],
    ['g=u', 0o640, false, 0o660],
    ['u+s,+t', 0o755, false, 0o5755],
    ['u+x-w', 0o644, false, 0o544],
    ['=', 0o2755, true, 0o2000],
  ];
  for (const [text, before, isFolder, after] of table) {
    it(`${text} turns ${isFolder ? 'a folder with ' : ''}${before.toString(8)} into ${after.toString(8)}`, () => {
      expect(readFileMode(text)(before, isFolder).toString(8)).to.equal(after.toString(8));
    });
  }

  for (const text of ['', '64a', '10000', 'x', 'u', 'z+x', '+x,', '+q', 'u=gr']) {
    it(`refuses ${JSON.stringify(text)}`, () => {
      expect(() => readFileMode(text)).to.throw(`invalid chmod parameter: '${text}'`);
    });
  }

  it('always yields valid permission bits, and is idempotent', () => {
    const letters = fc.stringMatching(/^[ugoa]{0,3}[-+=][rwxXst]{0,4}$/);
    const run = fc.property(
      letters,
      fc.integer({ min: 0, max: 0o7777 }),
      fc.boolean(),
      (text, mode, isFolder) => {
        const change = readFileMode(text);
        const once = change(mode, isFolder);
        expect(once).to.be.within(0, 0o7777);
        expect(change(once, isFolder)).to.equal(once);
      },
    );
    fc.assert(run, { seed: 7, numRuns: 300 });
  });
});
