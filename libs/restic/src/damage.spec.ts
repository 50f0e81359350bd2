import { expect } from 'chai';
import { findDamage, prepareReupload } from './damage.js';
import type { Repository } from './repository.js';
import { failureOf } from './restic-error.js';

describe('a check whose downloads fail', () => {
  const checkWith = (failures: number): Promise<unknown> => {
    const run: Repository['run'] = async (args, options) => {
      if (!args.some((word) => word.startsWith('--read-data')) || failures-- === 0) return '';
      options?.onLine?.(JSON.stringify({ message_type: 'summary', num_errors: 1, broken_packs: null }));
      throw failureOf('here', 1, 'download error: input/output error');
    };
    return findDamage({ location: 'here', run } as Repository, 1e8).catch(({ message }: Error) => message);
  };

  it('passes only if everything can be read afterwards', async () => {
    expect(await checkWith(1)).to.equal(undefined);
    expect(await checkWith(2)).to.contain('cannot be downloaded');
  });
});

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
