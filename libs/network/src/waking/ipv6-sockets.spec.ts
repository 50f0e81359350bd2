import { expect } from 'chai';
import { Ipv6Sockets } from './ipv6-sockets.js';

describe('the sockets of a task', () => {
  for (const [listing, expected, runs] of [
    ['LISTEN 0 511 [::]:80 [::]:* ino:7 sk:1 v6only:1 <->', true, 1],
    ['LISTEN 0 511 *:80 *:* ino:7 sk:1 v6only:0 <->', false, 1],
    ['LISTEN 0 511 *:80 *:* ino:7 sk:1', undefined, 3],
    [undefined, undefined, 3],
  ] as const)
    it(`refuse IPv4: ${expected}, if ss prints ${listing}`, async () => {
      let count = 0;
      const sockets = new Ipv6Sockets(async () => (count++, listing ?? expect.fail('ss is missing')));
      for (let look = 0; look < 10; look++) expect(await sockets.refusesIpv4(1, '7')).to.equal(expected);
      expect(count).to.equal(runs);
    });
});
