import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { chooseKey } from './target-keys.js';

describe('the recovery key of a new target', () => {
  it("is the cluster's own again after it was attached to another's", () => {
    let target = { address: '/own', ...chooseKey(undefined, '/own', undefined, randomBytes) };
    const own = target.recoveryKey;
    const set = (address: string, key?: string): string => {
      target = { address, ...chooseKey(target, address, key, randomBytes) };
      return target.recoveryKey;
    };
    expect([
      set('/production', 'theirs'),
      set('/own'),
      set('/production'),
      set('/new'),
      set('/own'),
    ]).to.deep.equal(['theirs', own, 'theirs', own, own]);
  });
});
