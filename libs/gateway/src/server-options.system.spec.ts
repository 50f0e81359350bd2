/** HAProxy gives a server from `add server` other defaults than a server from its configuration file. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createHttp2Server, createSecureServer } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import type { Server, Socket } from 'node:net';
import { join } from 'node:path';
import { renderGateway } from './index.js';
import { TestGateway } from './testing/test-gateway.js';
import { routed } from './testing/traefik-cases.js';

describe('the options of a server, in a real HAProxy', () => {
  const gateway = new TestGateway();
  before(() => gateway.open());
  after(() => gateway.close());

  const read = (file: string): Buffer => readFileSync(join(gateway.directory, file));
  const tls = () => ({ cert: read('default.pem'), key: read('default.pem.key') });
  const tasks: [name: string, scheme: string, version: string, create: () => Server][] = [
    ['plain HTTP', 'http', '1.1', () => createServer()],
    ['plain HTTP/2', 'h2c', '2.0', () => createHttp2Server()],
    ['TLS with HTTP/1.1', 'https', '1.1', () => createHttpsServer(tls())],
    ['TLS with HTTP/2, as for gRPC', 'https', '2.0', () => createSecureServer(tls())],
  ];
  const source = '127.0.0.9';
  let lastPort = 9000;

  async function serve(
    options: object,
    ports: number[],
    create: () => Server,
    isAdded: boolean,
  ): Promise<void> {
    const labels = Object.entries(options).map(([name, value]) => [
      `traefik.http.services.web.loadbalancer.${name}`,
      String(value),
    ]);
    const web = { ...routed('web', 'Host(`a.test`)')['web'], ...Object.fromEntries(labels) };
    const setup = { services: { web }, host: { source } };
    const servers = Array.from(renderGateway(gateway.inputOf(setup)).backends, ([backend, each]) => ({
      backend,
      ...each.servers[0]!,
    }));
    for (const port of new Set(ports))
      await gateway.listen(servers[0]!.address.replace(/\d+$/, String(port)), create());
    await gateway.serve(isAdded ? { ...setup, tasks: { web: [] } } : setup);
    for (const server of isAdded ? servers : []) {
      const name = `${server.backend}/${server.name}`;
      await gateway.command(
        `add server ${name} ${server.address} ${server.options}; enable health ${name}; enable server ${name}`,
      );
    }
  }

  const firstCheckResult = (): Promise<string> =>
    eventually(
      'a health check',
      20_000,
      async () => /\bL[467][A-Z]+/.exec(await gateway.command('show stat route.web.web:swarm 4 -1'))?.[0],
    );

  for (const isAdded of [false, true]) {
    const when = isAdded ? 'at run time' : 'from the file';
    for (const [name, scheme, version, create] of tasks) {
      it(`checks and reaches a task with ${name}, ${when}`, async () => {
        for (const hasCheckPort of [false, true]) {
          const port = ++lastPort;
          const checkPort = hasCheckPort ? ++lastPort : port;
          const seen = new Set<string>();
          const listener = (
            { url, httpVersion, socket }: IncomingMessage,
            response: ServerResponse,
          ): void => {
            seen.add(`${url} ${httpVersion} ${socket.remoteAddress} ${socket.localPort}`);
            response.end();
          };
          const options = {
            'server.scheme': scheme,
            'server.port': port,
            'sticky.cookie.name': 'task',
            'healthcheck.path': '/health',
            'healthcheck.interval': '3s',
            ...(hasCheckPort && { 'healthcheck.port': checkPort }),
          };
          await serve(options, [port, checkPort], () => create().on('request', listener), isAdded);
          expect(await firstCheckResult()).to.equal('L7OK');
          const { headers } = await gateway.send('http://a.test/');
          expect(headers['set-cookie']?.[0]).to.match(/^task=\w{24};/);
          expect([...seen]).to.deep.equal([
            `/health ${version} ${source} ${checkPort}`,
            `/ ${version} ${source} ${port}`,
          ]);
        }
      });
    }

    it(`upgrades over HTTP/1.1 although the task prefers HTTP/2, ${when}`, async () => {
      const port = ++lastPort;
      const accept = ({ headers }: IncomingMessage, socket: Socket) =>
        socket.end(`HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: ${headers.upgrade}\r\n\r\n`);
      const create = () =>
        createHttpsServer({ ...tls(), ALPNProtocols: ['h2', 'http/1.1'] }).on('upgrade', accept);
      await serve({ 'server.scheme': 'https', 'server.port': port }, [port], create, isAdded);
      const headers = { host: 'a.test', connection: 'upgrade', upgrade: 'tailscale-control-protocol' };
      const call = get({ host: gateway.address, port: gateway.ports.http, headers, agent: false });
      const [response] = await Promise.race([once(call, 'upgrade'), once(call, 'response')]);
      response.socket.destroy();
      expect(response.statusCode).to.equal(101);
    });
  }
});
