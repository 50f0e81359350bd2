import { expect } from 'chai';
import { ClosedConnections } from './closed-connections.js';

describe('the connections that clients have closed', () => {
  const any = '0'.repeat(32);
  const closed = new ClosedConnections(async () =>
    [
      '   0: 0100007F:01BB 070200C0:03E8 08 00000000:00000001',
      '   1: 0100007F:01BB 070200C0:03E9 01 00000000:00000000',
      `   0: ${any}:01BB 0000000000000000FFFF0000080200C0:03E8 08 00000000:00000001`,
      `  11: ${any}:01BB B80D0120000000000000000001000000:03E8 08 00000000:00000001`,
    ].join('\n'),
  );
  const cases: [address: string, port: number, gatewayPort: number, isClosed: boolean][] = [
    ['192.0.2.7', 1000, 443, true],
    ['192.0.2.7', 1001, 443, false],
    ['192.0.2.7', 1000, 80, false],
    ['192.0.2.8', 1000, 443, true],
    ['::ffff:192.0.2.8', 1000, 443, true],
    ['2001:db8::1', 1000, 443, true],
    ['192.0.2.9', 1000, 443, false],
  ];
  for (const [address, port, gatewayPort, isClosed] of cases)
    it(`${isClosed ? 'include' : 'leave out'} the one from ${address} port ${port} to port ${gatewayPort}`, async () => {
      expect(await closed.has({ address, port, gatewayPort })).to.equal(isClosed);
    });
});
