import { expect } from 'chai';
import { usableIndexes } from './cluster-index.js';

describe('the index of a new local cluster', () => {
  it('is one whose VXLAN port no local socket holds', () => {
    const sockets = [
      '   sl  local_address rem_address   st tx_queue rx_queue',
      '  101: 00000000:12CA 00000000:0000 07 00000000:00000000',
      '  102: 0100007F:9C40 0100007F:12CB 01 00000000:00000000',
      '10103: 00000000000000000000000000000000:12CC 00000000000000000000000000000000:0000 07',
    ].join('\n');
    expect(usableIndexes(sockets).slice(0, 3)).to.deep.equal([1, 3, 4]);
    expect(usableIndexes('')).to.have.lengthOf(16);
  });
});
