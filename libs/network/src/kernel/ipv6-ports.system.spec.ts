import { expect } from 'chai';
import { createSocket, type Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { LocalPort, ServicePort } from '../contract.js';
import { hasOwnIpv6, Ipv6Ports, ipv6PortsOf } from './ipv6-ports.js';
import { portsProgram } from './testing/test-world.js';

describe('published ports for IPv6 clients', () => {
  it('include ports on all addresses and on IPv6 addresses, except for SCTP', () => {
    const port: LocalPort = { protocol: 'tcp', hostPort: 8080, address: '172.17.0.2', port: 80 };
    const service = { serviceId: 's', targetPort: 80, isHostMode: false };
    const services: ServicePort[] = [{ ...service, protocol: 'udp', publishedPort: 53 }];
    const ports: LocalPort[] = [
      port,
      { ...port, hostAddress: '0.0.0.0', hostPort: 8081 },
      { ...port, hostAddress: '127.0.0.1', hostPort: 8082 },
      { ...port, hostAddress: '::1', hostPort: 8083 },
      { ...port, protocol: 'sctp' },
    ];
    const endpoints = [{ addresses: [], asksFrom: [], ports }];
    expect(ipv6PortsOf(services, { networks: [], endpoints })).to.deep.equal([
      'tcp :: 8080 172.17.0.2 80',
      'tcp ::1 8083 172.17.0.2 80',
      'udp :: 53 127.0.0.1 53',
    ]);
  });
});

describe('enxame-ports', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxtest-ports-'));
  const program = { binaryPath: portsProgram, socketPath: join(folder, 'ports.sock') };
  const warnings: string[] = [];
  const ports = new Ipv6Ports(program, (reason) => warnings.push(reason));
  let server: Server;
  let echo: DatagramSocket;

  const portOf = (of: { address(): AddressInfo | string | null }): number =>
    (of.address() as AddressInfo).port;
  /** Listens on IPv6 with the same port number that the server has on IPv4. */
  const forward = (protocol: 'tcp' | 'udp', port: number, address = '::1'): string =>
    `${protocol} ${address} ${port} 127.0.0.1 ${port}`;

  before(async () => {
    expect(hasOwnIpv6()).to.equal(true);
    // Replies only after the client's last byte, so the client must half-close and keep reading.
    server = createServer({ allowHalfOpen: true }, (socket) => {
      const chunks: Buffer[] = [];
      socket.on('data', (chunk: Buffer) => chunks.push(chunk));
      socket.on('end', () => socket.end(Buffer.concat(chunks)));
      socket.on('error', () => socket.destroy());
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    echo = createSocket('udp4', (message, from) => echo.send(message, from.port, from.address));
    echo.bind(0, '127.0.0.1');
    await once(echo, 'listening');
  });
  after(async () => {
    await ports.end();
    server.close();
    echo.close();
    rmSync(folder, { recursive: true });
  });

  const send = async (port: number, data: Buffer): Promise<Buffer> => {
    const socket = createConnection({ host: '::1', port, allowHalfOpen: true });
    socket.end(data);
    return buffer(socket);
  };

  it('relays all data in both directions, with half-close', async () => {
    const port = portOf(server);
    await ports.reconcile([forward('tcp', port)]);
    const data = Buffer.alloc(5_000_000, 'all kinds of words; ');
    expect((await send(port, data)).equals(data)).to.equal(true);
    const answers = await Promise.all(['a', 'b', 'c'].map((text) => send(port, Buffer.from(text))));
    expect(answers.join('')).to.equal('abc');
  });

  it('waits a limited time for a program that is about to listen', async () => {
    const late = createServer((socket) => socket.end('here')).listen(0, '127.0.0.1');
    await once(late, 'listening');
    const port = portOf(late);
    late.close();
    await once(late, 'close');
    await ports.reconcile([forward('tcp', port)]);
    const refused = await send(port, Buffer.from('x')).catch((error: NodeJS.ErrnoException) => error.code);
    expect(refused).to.equal('ECONNRESET');
    const socket = createConnection({ host: '::1', port, allowHalfOpen: true });
    await once(socket, 'connect');
    const answer = buffer(socket.end('x'));
    // The relay retries for only half a second. It handles events in order, so it has tried once by the time it answers
    // a new list.
    await ports.reconcile([forward('tcp', port), forward('udp', portOf(echo))]);
    late.listen(port, '127.0.0.1');
    expect((await answer).toString()).to.equal('here');
    late.close();
  });

  it('relays datagrams, and returns each reply to its client', async () => {
    const port = portOf(echo);
    await ports.reconcile([forward('udp', port, '::')]);
    const clients = ['one', 'two'].map((word) => ({ word, socket: createSocket('udp6') }));
    for (const { word, socket } of clients) {
      const answer = once(socket, 'message');
      socket.send(word, port, '::1');
      const [message, from] = (await answer) as [Buffer, { address: string }];
      expect(`${message.toString()} ${from.address}`).to.equal(`${word} ::1`);
      socket.close();
    }
  });

  it('keeps connections while other ports change, and closes ports that are removed from the list', async () => {
    const port = portOf(server);
    await ports.reconcile([forward('tcp', port)]);
    const socket = createConnection({ host: '::1', port, allowHalfOpen: true });
    await once(socket, 'connect');
    await ports.reconcile([forward('tcp', port), forward('udp', portOf(echo))]);
    socket.end('still here');
    expect((await buffer(socket)).toString()).to.equal('still here');
    await ports.reconcile([forward('udp', portOf(echo))]);
    const refused = await send(port, Buffer.from('x')).catch((error: NodeJS.ErrnoException) => error.code);
    expect(refused).to.equal('ECONNREFUSED');
  });

  it('reports a port that another program holds, and opens it once it is free', async () => {
    const port = portOf(server);
    const other = createServer().listen({ host: '::1', port, ipv6Only: true });
    await once(other, 'listening');
    await ports.reconcile([forward('tcp', port)]);
    expect(warnings).to.deep.equal([
      `cannot publish ports for IPv6 clients: [::1]:${port}: Address already in use`,
    ]);
    expect(ports.isWhole).to.equal(false);
    other.close();
    await once(other, 'close');
    await ports.reconcile([forward('tcp', port)]);
    expect((await send(port, Buffer.from('mine'))).toString()).to.equal('mine');
  });

  it('outlives the agent, is found by the next one, and exits when no port is left', async () => {
    const port = portOf(server);
    await ports.reconcile([forward('tcp', port)]);
    ports.close();
    expect((await send(port, Buffer.from('alone'))).toString()).to.equal('alone');
    const next = new Ipv6Ports(program, (reason) => warnings.push(reason));
    await next.reconcile([]);
    const refused = await send(port, Buffer.from('x')).catch((error: NodeJS.ErrnoException) => error.code);
    expect(refused).to.equal('ECONNREFUSED');
    await next.reconcile([forward('tcp', port)]);
    expect((await send(port, Buffer.from('again'))).toString()).to.equal('again');
    await next.end();
  });
});
