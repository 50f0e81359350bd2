import { expect } from 'chai';
import fc from 'fast-check';
import { parseAddress } from './destination-rules.js';
import { postOf, textOf } from './formats.js';
import type { Notice } from './notice.js';

const origin = { cluster: 'c', manager: 'node-1', nowMs: 0 };
const notice: Notice = {
  id: '1',
  type: 'problem',
  key: 'k',
  message: 'Web is down.',
  details: ['a\nb'],
  commands: ['enxame why web'],
  sinceMs: 0,
  atMs: 0,
};

describe('alert formats', () => {
  it('have the cause and the commands', () => {
    expect(textOf(notice, origin)).to.equal(
      'Problem: Web is down.\n  a b\n\nTry:\n  enxame why web\n\nSince 1970-01-01 00:00:00 UTC. Sent by Enxame on node-1.',
    );
  });

  it("keep any text as text, within each service's limit", () => {
    const unit = fc.constantFrom(
      '<!channel>',
      '@everyone',
      '```',
      '`',
      '&',
      '\r\n',
      '😀',
      '語',
      'x'.repeat(90),
    );
    const line = fc.string({ unit, maxLength: 200, size: 'max' });
    const property = fc.property(line, fc.array(line, { maxLength: 11 }), (message, details) => {
      const [slack, discord, ntfy] = (['slack', 'discord', 'ntfy'] as const).map(
        (kind) => postOf({ kind, url: 'http://127.0.0.1/t' }, { ...notice, message, details }, origin).body,
      );
      for (const body of [slack, discord, ntfy])
        expect(body).to.contain('enxame why web').and.not.contain('\\ud83d');
      expect(slack).not.to.match(/[<>]/);
      expect(
        (JSON.parse(slack!) as { blocks: [{ text: { text: string } }] }).blocks[0].text.text.length,
      ).to.be.at.most(3_000);
      const { content, ...rest } = JSON.parse(discord!) as { content: string };
      expect(rest).to.deep.equal({ allowed_mentions: { parse: [] }, flags: 4 });
      expect(content.length).to.be.at.most(2_000);
      expect(content.slice(3, -3)).not.to.contain('``');
      expect(Buffer.byteLength(ntfy!)).to.be.below(4_096);
    });
    fc.assert(property, { seed: 1, numRuns: 50 });
  });
});

describe('the address of a destination', () => {
  it('may come from a file, and takes the sender from the login', () => {
    expect(
      parseAddress({
        name: 'a',
        kind: 'email',
        url: '\ufeffSMTP://me@example.com:p@ss@mail.example:587\r\n',
        to: ' ops@example.com',
      }),
    ).to.deep.equal({
      url: 'smtp://me%40example.com:p%40ss@mail.example:587',
      mail: { to: 'ops@example.com', from: 'me@example.com' },
    });
  });

  for (const [kind, url, to, error] of [
    ['slack', 'hooks.example/secret', undefined, 'must start with http'],
    ['ntfy', 'https://secret.example', undefined, 'topic'],
    ['email', 'smtp://me:12/secret@mail.example', 'a@b', '%2F'],
    ['email', 'smtp://me:secret%@mail.example', 'a@b', '%25'],
    ['email', 'smtp://mail.example', 'a@b\r\nBcc: c@d', 'give one address'],
  ] as const)
    it(`is refused without being repeated: ${url}`, () => {
      expect(() => parseAddress({ name: 'a', kind, url, to }))
        .to.throw(error)
        .with.property('message')
        .that.does.not.contain('secret');
    });
});
