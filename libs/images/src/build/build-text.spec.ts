import { expect } from 'chai';
import { readBuildText } from './build-text.js';

describe('the text of a Dockerfile', () => {
  const text = 'FROM scratch\nLABEL who="José 日本"\n';
  const le = Buffer.from(text, 'utf16le');
  const be = Buffer.from(le).swap16();
  const table: [how: string, bytes: Buffer, text: string][] = [
    ['UTF-8', Buffer.from(text), text],
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${text}`), text],
    ["UTF-16, as PowerShell's > writes it", Buffer.concat([Buffer.from([0xff, 0xfe]), le]), text],
    ['UTF-16, the large end first', Buffer.concat([Buffer.from([0xfe, 0xff]), be]), text],
    ['old line ends', Buffer.from(text.replaceAll('\n', '\r')), text],
    ['a carriage return among other line ends', Buffer.from('RUN a\rb\n'), 'RUN a\rb\n'],
    ['Latin-1 in a comment', Buffer.from('# José\nFROM a\n', 'latin1'), '# Jos\uFFFD\nFROM a\n'],
    ['a replacement character of its own', Buffer.from('LABEL a=\uFFFD'), 'LABEL a=\uFFFD'],
    ['nothing', Buffer.alloc(0), ''],
  ];
  for (const [how, bytes, read] of table) {
    it(`is read from ${how}`, () => {
      expect(readBuildText(bytes, 'Dockerfile')).to.equal(read);
    });
  }

  it('reports the line and the fix for invalid text', () => {
    const latin = Buffer.from('FROM scratch\nLABEL who=José\n', 'latin1');
    expect(() => readBuildText(latin, 'a.Dockerfile')).to.throw(
      'a.Dockerfile is not valid UTF-8 in line 2: save the file as UTF-8',
    );
    expect(() => readBuildText(Buffer.from('FROM a\nRUN \0\n'), 'Dockerfile')).to.throw(/line 2/);
    for (const unmarked of [le, be])
      expect(() => readBuildText(unmarked, 'Dockerfile')).to.throw('line 1: save the file as UTF-8');
  });
});
