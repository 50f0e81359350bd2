import { expect } from 'chai';
import { once } from 'node:events';
import { createServer as httpServer } from 'node:http';
import { createServer as h2cServer } from 'node:http2';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { createServer as tlsServer } from 'node:tls';
import { speaks } from './protocol-greeting.js';

describe('a greeting', () => {
  const cases: [string, () => Server, 'h2c' | 'https', boolean | undefined][] = [
    ['HTTP/1.1', () => httpServer(), 'h2c', false],
    ['HTTP/1.1', () => httpServer(), 'https', false],
    ['h2c', () => h2cServer(), 'h2c', true],
    ['h2c', () => h2cServer(), 'https', false],
    // Without a certificate, the server refuses the handshake, as one does that wants a name or a client's certificate.
    ['TLS', () => tlsServer(), 'https', true],
    ['nothing', () => createServer((socket) => socket.destroy()), 'h2c', undefined],
    ['nothing', () => createServer((socket) => socket.destroy()), 'https', undefined],
  ];
  for (const [name, create, protocol, expected] of cases)
    it(`in ${protocol} to a server that speaks ${name} gives ${expected}`, async () => {
      const server = create().listen(0, '127.0.0.1');
      await once(server, 'listening');
      const { port } = server.address() as AddressInfo;
      const answer = await speaks(protocol, { host: '127.0.0.1', port }, 60_000);
      server.close();
      expect(answer).to.equal(expected);
    });
});
