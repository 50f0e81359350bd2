import { ApiError } from '#libs/api-client';
import { expect } from 'chai';
import { retryDuringRestart } from './retry-outage.js';
import { UserError } from './user-error.js';

describe('the first request of a watch', function () {
  this.timeout(60_000);
  const afterOneFailure = (error: Error): Promise<string> => {
    const failures = [error];
    return retryDuringRestart(() =>
      failures.length > 0 ? Promise.reject(failures.pop()) : Promise.resolve('answered'),
    ).catch(() => 'failed');
  };

  it('is repeated if the daemon was killed, but not if it is refused', async () => {
    const cause = Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' });
    expect(await afterOneFailure(new UserError('cannot reach', { cause }))).to.equal('answered');
    expect(await afterOneFailure(new ApiError(404, 'no such stack'))).to.equal('failed');
    expect(await afterOneFailure(new UserError('unknown certificate'))).to.equal('failed');
  });
});
