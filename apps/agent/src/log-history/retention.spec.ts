import { expect } from 'chai';
import { filesToRemove } from './retention.js';

describe('the limits of the log history', () => {
  /** A file is `SERVICE MEBIBYTES AGE-IN-DAYS`. */
  function removed(names: string[], mebibytesToFree = 0): string[] {
    const files = names.map((name) => {
      const [folder = '', size, days] = name.split(' ');
      return { name, folder, bytes: Number(size) * 2 ** 20, keptAtMs: -Number(days) * 86_400_000 };
    });
    return filesToRemove(files, { nowMs: 0, bytesToFree: mebibytesToFree * 2 ** 20 }).map(({ name }) => name);
  }

  it('keeps seven days', () => {
    expect(removed(['web 1 6.9', 'web 1 7.1'])).to.deep.equal(['web 1 7.1']);
  });

  it("removes a noisy service's oldest files, and nobody else's", () => {
    expect(removed(['web 100 3', 'web 100 1', 'web 100 2', 'db 100 4'])).to.deep.equal(['web 100 3']);
  });

  it('limits the number of tiny files', () => {
    expect(removed(Array<string>(16_390).fill('web 0 1'))).to.have.length(6);
  });

  it('frees a full disk from the oldest file on, and keeps the newest lines', () => {
    const files = ['web 10 1', 'db 50 2', 'web 50 3'];
    expect(removed(files, 40)).to.deep.equal(['web 50 3']);
    expect(removed(files, 9_000)).to.deep.equal(['db 50 2', 'web 50 3']);
  });
});
