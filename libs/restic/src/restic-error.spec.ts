import { expect } from 'chai';
import { failureOf } from './restic-error.js';

describe("restic's exit code 3", () => {
  it('means unreadable files for a backup, and since restic 0.19 a refused deletion for forget', () => {
    const kinds = ['backup', 'forget', 'prune'].map(
      (command) => failureOf('/target', 3, 'why', { command }).kind,
    );
    expect(kinds).to.deep.equal(['incomplete', 'not-removed', 'failed']);
  });
});

describe('a write that the credentials do not allow', () => {
  for (const [provider, text] of [
    ['MinIO', 'Access Denied.'],
    ['AWS', 'User: arn:aws:iam::1:user/staging is not authorized to perform: s3:PutObject on resource'],
    ['Backblaze', 'not entitled'],
  ])
    it(`is recognized in the words of ${provider}`, () => {
      const output = `Save(<lock/1a2b>) failed: client.PutObject: ${text}`;
      expect(failureOf('s3:https://host/bucket', 1, output).kind).to.equal('denied');
    });
});
