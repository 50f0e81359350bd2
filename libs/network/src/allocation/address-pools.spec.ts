import { expect } from 'chai';
import { chooseAddressPool } from './address-pools.js';

describe('chooseAddressPool', () => {
  it("chooses Docker's default, else the first free pool, else Docker's default anyway", () => {
    const beside = (...taken: string[]): string => chooseAddressPool((pool) => !taken.includes(pool));
    expect(beside()).to.equal('10.0.0.0/8');
    expect(beside('10.0.0.0/8')).to.equal('172.24.0.0/13');
    expect(beside('10.0.0.0/8', '172.24.0.0/13')).to.equal('192.168.128.0/17');
    expect(chooseAddressPool(() => false)).to.equal('10.0.0.0/8');
  });
});
