import { expect } from 'chai';
import { prepareReupload } from './damage.js';
import type { Repository } from './repository.js';
import { failureOf } from './restic-error.js';

describe('a repair that fails', () => {
  const outcomeAfter = (stderr: string): Promise<string | undefined> => {
    const repository = { location: 'here', run: () => Promise.reject(failureOf('here', 1, stderr)) };
    const damage = { description: '', brokenPacks: [], hasMissingPacks: true };
    return prepareReupload(repository as unknown as Repository, damage).catch(
      ({ message }: Error) => message,
    );
  };

  it('says what to do if the target forbids deleting, and only then', async () => {
    expect(await outcomeAfter('Remove(<index/12ab>) failed: Access Denied.')).to.contain('Allow deleting');
    expect(await outcomeAfter('dial tcp: connection refused')).to.match(/^cannot reach/);
  });
});
