import { expect } from 'chai';
import { joinHostPort, splitHostPort } from './node-address.js';

describe('host and port', () => {
  it('are joined with brackets around IPv6 addresses', () => {
    for (const [host, text] of [
      ['10.0.0.1', '10.0.0.1:2377'],
      ['2001:db8::1', '[2001:db8::1]:2377'],
      ['manager.example', 'manager.example:2377'],
    ] as const) {
      expect(joinHostPort(host, 2377)).to.equal(text);
      expect(splitHostPort(text)).to.deep.equal({ host, port: 2377 });
    }
  });
});
