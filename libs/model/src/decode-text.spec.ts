import { expect } from 'chai';
import { decodeText } from './decode-text.js';

describe('the text of a file', () => {
  it('is the same in UTF-8 with or without a byte order mark, and in UTF-16 with one', () => {
    for (const text of ['who=José 日本\r\n', '']) {
      const utf16 = (): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');
      for (const bytes of [Buffer.from(text), Buffer.from(`\uFEFF${text}`), utf16(), utf16().swap16()])
        expect(decodeText(bytes)).to.equal(text);
    }
  });

  it('has its invalid bytes replaced, or refused with `fatal`', () => {
    const latin = Buffer.from('ÿé', 'latin1');
    expect(decodeText(latin)).to.equal('\uFFFD\uFFFD');
    expect(() => decodeText(latin, { fatal: true })).to.throw(TypeError);
  });
});
