import { onlyIpv6 } from '#libs/model';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { listeningPorts } from './open-ports.js';

describe('a listener on all IPv6 addresses', () => {
  for (const ipv6Only of [false, true])
    it(`is ${ipv6Only ? '' : 'not '}marked if it ${ipv6Only ? 'refuses' : 'accepts'} IPv4`, async () => {
      const server = createServer().listen({ host: '::', port: 0, ipv6Only });
      await once(server, 'listening');
      const { port } = server.address() as AddressInfo;
      const listeners = await listeningPorts(process.pid, [process.pid]);
      server.close();
      expect(listeners.filter((each) => each.port === port)).to.deep.equal([
        { port, isLoopback: false, ...(ipv6Only && { address: onlyIpv6 }) },
      ]);
    });
});
