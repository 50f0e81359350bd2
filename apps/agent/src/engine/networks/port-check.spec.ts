import { expect } from 'chai';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { bindFailure } from './port-check.js';

describe('a port of the node', () => {
  for (const protocol of ['tcp', 'udp'] as const) {
    for (const hostAddress of ['127.0.0.1', '::1']) {
      it(`${protocol} of ${hostAddress} is taken while a program listens there`, async () => {
        const listener =
          protocol === 'tcp' ? createServer() : createSocket(hostAddress === '::1' ? 'udp6' : 'udp4');
        if ('listen' in listener) listener.listen({ port: 0, host: hostAddress });
        else listener.bind({ port: 0, address: hostAddress });
        await once(listener, 'listening');
        const port = {
          protocol,
          hostAddress,
          hostPort: (listener.address() as AddressInfo).port,
          containerPort: 1,
        };
        expect(await bindFailure(port)).to.equal('address already in use');
        const closed = once(listener, 'close');
        listener.close();
        await closed;
        expect(await bindFailure(port)).to.equal(undefined);
      });
    }
  }

  it('is unavailable on an address that the node does not have', async () => {
    const port = { protocol: 'udp', hostAddress: '192.0.2.77', hostPort: 9, containerPort: 9 } as const;
    expect(await bindFailure(port)).to.equal('cannot assign requested address');
  });
});
