import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createServer } from 'node:tls';
import { readContext, writeContext, type Environment } from './docker-contexts.js';
import { connect, currentEndpoint } from './endpoint.js';

describe('the endpoint of the current Docker context', () => {
  let directory: string;
  let base: Environment;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'enxame-contexts-'));
    base = { DOCKER_CONFIG: directory };
    writeContext({ name: 'prod', host: 'ssh://ana@m1', description: '' }, base);
    writeContext({ name: 'test', host: 'tcp://m2:2375', description: '' }, base);
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  const use = (config: string): void => writeFileSync(join(directory, 'config.json'), config);

  const choices: [current: string | undefined, env: Environment, host: string][] = [
    [undefined, {}, 'unix:///run/enxame/docker.sock'],
    ['prod', {}, 'ssh://ana@m1'],
    ['prod', { DOCKER_CONTEXT: 'test' }, 'tcp://m2:2375'],
    ['prod', { DOCKER_CONTEXT: 'default' }, 'unix:///run/enxame/docker.sock'],
    ['prod', { DOCKER_CONTEXT: 'test', DOCKER_HOST: 'unix:///a.sock' }, 'unix:///a.sock'],
    [undefined, { DOCKER_HOST: 'm3:2375' }, 'tcp://m3:2375'],
  ];
  for (const [current, env, host] of choices) {
    it(`is ${host} for context ${current} and ${JSON.stringify(env)}`, () => {
      if (current !== undefined) use(JSON.stringify({ currentContext: current }));
      expect(currentEndpoint({ ...base, ...env }).host).to.equal(host);
    });
  }

  it('names a missing context, a broken file and an unsupported address', async () => {
    expect(() => currentEndpoint({ ...base, DOCKER_CONTEXT: 'gone' })).to.throw('"gone" does not exist');
    use('{');
    expect(() => currentEndpoint(base)).to.throw(`cannot read ${directory}/config.json`);
    expect(await connect({ host: 'ftp://m1' }).catch(String)).to.contain(
      'expected a unix://, ssh:// or tcp://',
    );
  });

  it("connects with the context's client certificate, and checks the server's", async () => {
    const tls = readContext('test', base)!.tlsDirectory;
    mkdirSync(tls, { recursive: true });
    const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=m2 -addext subjectAltName=IP:127.0.0.1';
    const files = ['-keyout', 'key.pem', '-out', 'cert.pem'];
    execFileSync('openssl', [...request.split(' '), ...files], { cwd: tls, stdio: 'ignore' });
    const [cert, key] = ['cert.pem', 'key.pem'].map((name) => readFileSync(join(tls, name)));
    const server = createServer({ cert, key, ca: cert, requestCert: true }, (socket) => socket.end('hello'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const host = `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
    writeContext({ name: 'test', host, description: '' }, base);
    const read = (env: Environment): Promise<string> =>
      connect(currentEndpoint({ ...base, ...env })).then(text, String);
    try {
      expect(await read({ DOCKER_CONTEXT: 'test' })).to.contain('self-signed certificate');
      writeFileSync(join(tls, 'ca.pem'), cert!);
      expect(await read({ DOCKER_CONTEXT: 'test' })).to.equal('hello');
      expect(await read({ DOCKER_HOST: host, DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: tls })).to.equal(
        'hello',
      );
    } finally {
      server.close();
    }
  });
});
