import { expect } from 'chai';
import { LoginError } from '../ssh.js';
import { UserError } from '../user-error.js';
import { waitForNode } from './wait-for-node.js';

describe('waiting for a node', () => {
  const outcomeAfter = (error: Error): Promise<string> => {
    const errors = [error];
    const probe = (): Promise<string> =>
      errors.length > 0 ? Promise.reject(errors.pop()!) : Promise.resolve('up');
    return waitForNode('the node', 60_000, probe).catch(({ message }: Error) => message);
  };

  it('goes on while its manager is starting', async () => {
    expect(await outcomeAfter(new UserError('the manager may be starting'))).to.equal('up');
  });

  it('ends at a failed login', async () => {
    expect(await outcomeAfter(new LoginError('permission denied'))).to.equal('permission denied');
  });
});
