import { expect } from 'chai';
import { checkSum } from './copy-step.js';
import { shownUrl } from './download.js';
import { fetchContext } from './remote-context.js';
import type { FetchParts } from './repository.js';

describe('a URL in the errors of a build', () => {
  for (const [url, shown] of [
    ['https://ana:secret@files.test/a.tar?token=secret', 'https://files.test/a.tar'],
    ['https://files.test/@scope/a.tar', 'https://files.test/@scope/a.tar'],
    ['https://ana:se/cr?et@files.test/a.tar?token=secret', 'https://files.test/a.tar'],
    ['ftp://ana:secret@files.test/a.tar', 'ftp://files.test/a.tar'],
  ] as const)
    it(`is ${shown} for ${url}`, () => expect(shownUrl(url)).to.equal(shown));

  it('has no credentials if the context is invalid or the checksum is wrong', async () => {
    for (const url of [
      'https://ana:secret@files.test:port/a.tar',
      'ftp://ana:secret@files.test/a.tar',
      'https://ana:secret@files.test/a.git?ref=a#b',
    ]) {
      const error = await fetchContext({ signal: new AbortController().signal } as FetchParts, url).catch(
        String,
      );
      expect(error).to.include('files.test').and.not.include('secret');
    }
    expect(() => checkSum(Buffer.alloc(0), 'sha256:0', 'https://ana:secret@files.test/a?secret')).to.throw(
      'digest mismatch for https://files.test/a: got',
    );
  });
});
