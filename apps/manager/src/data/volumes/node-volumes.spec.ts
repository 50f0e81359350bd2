import { expect } from 'chai';
import { faultOf, type ErrorCode } from '#libs/model';
import { workerId } from '../../api/testing/test-api.js';
import { failure, refusalOf } from './node-volumes.js';

describe("a node's error", () => {
  const node = { id: workerId, hostname: 'node-2' };

  it('keeps its code, unless that would blame the client or the node sent none', () => {
    const sent = ['data-damaged', 'not-found', 'forbidden', 'constructor', undefined];
    expect(
      sent.map((code) => failure(node, refusalOf({ error: 'no', code: code as ErrorCode })).code),
    ).to.deep.equal(['data-damaged', 'not-found', 'unavailable', 'unavailable', 'unavailable']);
    expect(failure(node, refusalOf({ error: 'no', code: 'conflict' })).message).to.equal('node node-2: no');
  });

  it('has the fault that the node sent. Only the words of the previous release are read', () => {
    const error = 'cannot read from the source node: cannot open "a": Input/output error';
    const faults = [{ kind: 'copy-damaged' } as const, null, undefined].map((fault) =>
      faultOf(failure(node, refusalOf({ error, code: 'unavailable', fault }))),
    );
    expect(faults).to.deep.equal([
      { kind: 'copy-damaged' },
      undefined,
      { kind: 'source', reason: 'cannot open "a": Input/output error', disk: 'failed' },
    ]);
  });
});
