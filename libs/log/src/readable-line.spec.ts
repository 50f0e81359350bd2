import { expect } from 'chai';
import { readableLine } from './readable-line.js';

const line = {
  level: 'warn',
  process: 'agent',
  message: 'the registry refused',
  fields: { host: 'ghcr.io', reason: 'not today', tries: 3, peers: ['a'], nothing: undefined },
} as const;

describe('a readable line of the log', () => {
  it('shows the message, then the fields', () => {
    const text = 'agent: the registry refused host=ghcr.io reason="not today" tries=3 peers=["a"]\n';
    expect(readableLine(line, false)).to.equal(`WARN  ${text}`);
    expect(readableLine(line, true)).to.equal(`<4>${text}`);
  });

  it('prefixes each stack line with its level, and escapes newlines in other text', () => {
    const stack = 'Error: one\ntwo\n    at f (a.ts:1:2)\n    at g (b.ts:3:4)';
    const fields = { error: 'one\n<0>two', stack };
    expect(readableLine({ ...line, level: 'error', message: 'a\n<0>b', fields }, true)).to.equal(
      '<3>agent: a\\n<0>b error="one\\n<0>two"\n<3>    at f (a.ts:1:2)\n<3>    at g (b.ts:3:4)\n',
    );
  });
});
