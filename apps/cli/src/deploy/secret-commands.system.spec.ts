import { expect } from 'chai';
import { tmpdir } from 'node:os';
import { secretFrom } from './secret-commands.js';

describe("a secret's command", () => {
  const run = (argv: string[], timeoutMs?: number): Buffer =>
    secretFrom({ key: 'key', at: { file: 'compose.yaml', line: 1 }, argv, directory: tmpdir() }, timeoutMs);

  for (const [printed, secret] of [
    ['a $b\\n', 'a $b'],
    ['a\\r\\n', 'a'],
    ['a\\nb\\n', 'a\nb\n'],
    ['\\377\\n', '\xff\n'],
  ] as const)
    it(`gives ${JSON.stringify(secret)} for ${printed}`, () =>
      expect(run(['printf', printed]).toString('latin1')).to.equal(secret));

  for (const [argv, error] of [
    [['echo'], 'printed nothing'],
    [['sh', '-c', 'echo hidden; exit 3'], 'exited with code 3'],
    [['no-such-program'], 'needs no-such-program, which is not installed'],
    [['yes', 'hidden'], 'printed more than 500 kB'],
  ] as const)
    it(`fails if it ${error}`, () =>
      expect(() => run([...argv]))
        .to.throw(error)
        .with.property('message')
        .that.does.not.include('hidden'));

  it('is ended when its time is over', () =>
    expect(() => run(['sleep', '20'], 100)).to.throw('did not finish'));
});
