import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { objectIdFromBytes } from './ids.js';

describe('ids of cluster objects', () => {
  it('encode the bytes as one base-36 number of 25 characters', () => {
    const given: Uint8Array[] = [Buffer.alloc(16), Buffer.alloc(16, 0xff), Buffer.alloc(16, '\u0001')];
    for (let i = 0; i < 200; i++) given.push(randomBytes(16));
    for (const bytes of given) {
      const number = BigInt(`0x${Buffer.from(bytes).toString('hex')}`);
      expect(objectIdFromBytes(bytes)).to.equal(number.toString(36).padStart(25, '0'));
    }
  });
});
