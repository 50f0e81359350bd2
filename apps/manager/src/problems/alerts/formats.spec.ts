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

  const bodyOf = (kind: 'teams' | 'telegram' | 'slack', path: string): unknown =>
    JSON.parse(postOf({ kind, url: `http://127.0.0.1${path}` }, { ...notice, details: [] }, origin).body);

  it('send Teams an Adaptive Card, Telegram its chat ID, and the whole text to Mattermost when it is added as Slack', () => {
    const text = textOf({ ...notice, details: [] }, origin);
    expect(bodyOf('teams', '/')).to.deep.nested.include({
      type: 'message',
      'attachments[0].contentType': 'application/vnd.microsoft.card.adaptive',
      'attachments[0].content.type': 'AdaptiveCard',
      'attachments[0].content.body[2].inlines': [
        { type: 'TextRun', text: 'enxame why web', fontType: 'Monospace' },
      ],
    });
    expect(
      bodyOf('telegram', '/bot1:a/sendMessage?chat_id=-100&message_thread_id=7&parse_mode=HTML'),
    ).to.deep.equal({
      chat_id: '-100',
      message_thread_id: '7',
      text,
      entities: [{ type: 'pre', offset: 0, length: text.length }],
    });
    expect(bodyOf('slack', `/hooks/${'a'.repeat(26)}`)).to.deep.equal({
      text: ['```', text, '```'].join('\n'),
    });
  });

  it("never turn text into markup, and stay within each service's size limit", () => {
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
      const [teams, telegram, mattermost] = (['teams', 'telegram', 'mattermost'] as const).map(
        (kind) => postOf({ kind, url: 'http://127.0.0.1/t' }, { ...notice, message, details }, origin).body,
      );
      for (const body of [teams, telegram, mattermost]) expect(body).to.contain('enxame why web');
      expect(Buffer.byteLength(teams!)).to.be.below(28_000);
      const { text, entities } = JSON.parse(telegram!) as { text: string; entities: unknown };
      expect(text.length).to.be.at.most(4_096);
      expect(entities).to.deep.equal([{ type: 'pre', offset: 0, length: text.length }]);
      const post = (JSON.parse(mattermost!) as { text: string }).text;
      expect(post.length).to.be.at.most(4_000);
      expect(post.slice(3, -3)).not.to.contain('``');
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
    ['telegram', 'https://api.example/bot1:secret/sendMessage', undefined, 'chat_id=ID'],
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
