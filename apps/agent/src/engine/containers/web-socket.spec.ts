import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { openWebSocket } from './web-socket.js';

describe('web sockets', () => {
  let server: Server;
  let opened: Promise<Duplex>;
  let client: WebSocket;

  beforeEach(async () => {
    server = createServer();
    opened = new Promise((resolve) => {
      server.on('upgrade', (request, connection) => resolve(openWebSocket(request, connection)));
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`);
    await once(client, 'open');
  });
  afterEach(() => {
    client.terminate();
    server.close();
  });

  it("deliver the client's messages, and end in both directions when it closes", async () => {
    const stream = await opened;
    const long = 'x'.repeat(100_000);
    client.send('typed');
    client.send(Buffer.from(long));
    client.close();
    const closed = once(stream, 'close');
    const chunks: Buffer[] = [];
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    await closed;
    expect(Buffer.concat(chunks).toString()).to.equal(`typed${long}`);
  });

  it('send binary messages and a normal closure at the end', async () => {
    const stream = await opened;
    const received: [string, boolean][] = [];
    client.on('message', (data: Buffer, isBinary) => received.push([data.toString(), isBinary]));
    stream.write('out');
    stream.resume().end();
    const [code] = (await once(client, 'close')) as [number];
    expect(received).to.deep.equal([['out', true]]);
    expect(code).to.equal(1000);
  });

  it('close the connection of a client that does not answer the close frame', async () => {
    const silent = connect((server.address() as AddressInfo).port, '127.0.0.1');
    server.removeAllListeners('upgrade');
    server.on('upgrade', (request, connection) => openWebSocket(request, connection).resume().end());
    silent
      .resume()
      .write(
        [
          'GET / HTTP/1.1',
          'Host: x',
          'Connection: Upgrade',
          'Upgrade: websocket',
          'Sec-WebSocket-Version: 13',
          'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
          '\r\n',
        ].join('\r\n'),
      );
    await once(silent, 'end');
  });

  it('close on a message that is too long', async () => {
    const stream = await opened;
    const failed = once(stream, 'error');
    client.send(Buffer.alloc(2 * 1024 * 1024));
    await failed;
    expect(stream.destroyed).to.equal(true);
  });
});
