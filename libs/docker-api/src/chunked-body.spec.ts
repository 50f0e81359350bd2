import { expect } from 'chai';
import { decodeChunks } from './chunked-body.js';

const decode = (text: string): [string, string] | undefined => {
  const decoded = decodeChunks(Buffer.from(text), 20);
  return decoded && [decoded.body.toString(), decoded.rest.toString()];
};

describe('a chunked body', () => {
  const whole: [string, [string, string]][] = [
    ['0\r\n\r\n', ['', '']],
    ['0\r\n\r\nPRI * HTTP/2.0', ['', 'PRI * HTTP/2.0']],
    ['2\r\n{}\r\n0\r\n\r\n', ['{}', '']],
    ['2\r\n{"\r\nA;x=y\r\na":"\r\n12"}\r\n0\r\nTrailer: 1\r\n\r\nraw', ['{"a":"\r\n12"}', 'raw']],
  ];
  for (const [text, expected] of whole) {
    it(`is read: ${JSON.stringify(text)}`, () => {
      expect(decode(text)).to.deep.equal(expected);
      const end = text.length - expected[1].length;
      for (let length = 0; length < end; length++)
        expect(decode(text.slice(0, length)), `${length}`).to.equal(undefined);
    });
  }

  const broken: [string, string][] = [
    ['x\r\n', 'a chunk has no size'],
    ['1\r\nabc', 'longer than its declared size'],
    ['ff\r\n', 'larger than 20 bytes'],
    ['0'.repeat(2000), 'a line is too long'],
  ];
  for (const [text, words] of broken)
    it(`is refused: ${words}`, () => expect(() => decode(text)).to.throw(words));
});
