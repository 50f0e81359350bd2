import { expect } from 'chai';
import { workerId } from '../../api/testing/test-api.js';
import { failure, refusalOf } from './node-volumes.js';

describe("a node's error", () => {
  const node = { id: workerId, hostname: 'node-2' };

  it('keeps its code, unless that would blame the client or the node sent none', () => {
    const sent = ['data-damaged', 'not-found', 'forbidden', 'constructor', undefined];
    expect(sent.map((code) => failure(node, refusalOf('no', code)).code)).to.deep.equal([
      'data-damaged',
      'not-found',
      'unavailable',
      'unavailable',
      'unavailable',
    ]);
    expect(failure(node, refusalOf('no', 'conflict')).message).to.equal('node node-2: no');
  });
});
