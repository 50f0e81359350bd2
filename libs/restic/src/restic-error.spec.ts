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
