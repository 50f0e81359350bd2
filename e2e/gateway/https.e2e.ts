/** Certificates from the cluster's CA, from secrets and from Pebble, as clients of every gateway see them. */
import { createRootCa, issueSiteCertificate } from '#libs/pki';
import { expect } from 'chai';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { TestDnsServer } from '../../apps/manager/src/traffic/certificates/testing/dns-server.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { Pebble } from '../harness/pebble.js';

describe('certificates of the gateway', function () {
  this.timeout(180_000);
  const nodes = [1, 2, 3];
  const cluster = new TestCluster('certs', 0, 3);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-certificates-'));
  const file = (name: string): string => join(folder, name);
  const dns = new TestDnsServer();
  const [pebble, shortLived] = [new Pebble(), new Pebble()];
  const hmacKey = Buffer.alloc(32, 0xfb).toString('base64url');
  let [hostAddress, resolver] = ['', ''];

  const tryEnxame = (...args: string[]): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment() });
  async function enxame(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(...args);
    expect([code, stderr], `${args.join(' ')}: ${stderr}`).to.deep.equal([0, '']);
    return stdout;
  }
  const useAcme = ({ directory, caFile }: Pebble, ...more: string[]): Promise<string> =>
    enxame(
      'gateway',
      'acme',
      '--email',
      'ops@shop.test',
      '--directory',
      directory,
      '--ca',
      caFile,
      '--resolver',
      resolver,
      ...more,
    );
  const label = (service: string, text: string): Promise<string> =>
    cluster.docker(['service', 'update', '-d', '--no-resolve-image', '--label-add', text, service]);
  const create = (name: string, hosts: string, ...more: string[]): Promise<string> => {
    const labels = [`enxame.http=${hosts}`, 'enxame.http.port=8080', ...more].flatMap((text) => ['-l', text]);
    return cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name',
      name,
      '--replicas',
      '0',
      ...labels,
      'enxame/demo:1',
    ]);
  };

  /** Resolves with the serial number of a certificate that is valid for the name under this root. */
  async function handshake(node: number, servername: string, rootFile: string): Promise<string> {
    const socket = connect({
      host: cluster.addressOf(node),
      port: 443,
      servername,
      ca: readFileSync(rootFile),
    });
    try {
      await once(socket, 'secureConnect', { signal: AbortSignal.timeout(10_000) });
      return socket.getPeerCertificate().serialNumber;
    } finally {
      socket.destroy();
    }
  }
  const served = (name: string, rootFile: string): Promise<string> =>
    eventually(`one certificate for ${name} on all nodes`, 90_000, async () => {
      const serials = await Promise.all(nodes.map((node) => handshake(node, name, rootFile)));
      return new Set(serials).size === 1 && serials[0];
    });
  const reported = (command: string, text: string): Promise<boolean> =>
    eventually(`"${text}" in enxame ${command}`, 60_000, async () => {
      const shown = (await tryEnxame(command)).stdout.replace(/\s+/g, ' ');
      return shown.includes(text) || Promise.reject(new Error(shown));
    });
  const toFollower = async (): Promise<string> => cluster.addressOf(((await cluster.leader(nodes)) % 3) + 1);

  before(async () => {
    await cluster.up();
    const { stdout } = await run('ip', ['route', 'get', cluster.addressOf(1)]);
    hostAddress = /src (\S+)/.exec(stdout)![1]!;
    resolver = await dns.listen(hostAddress);
    pebble.externalAccounts = { customer: hmacKey };
    await pebble.start(hostAddress, resolver);
  });
  after(async () => {
    await cluster.end();
    for (const ca of [pebble, shortLived]) ca.stop();
    dns.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it("come from the cluster's gateway CA at first", async () => {
    await create('shop', 'shop.test,shop.internal');
    writeFileSync(
      file('cluster.pem'),
      await eventually('the CA', 30_000, async () => (await tryEnxame('gateway', 'ca')).stdout || undefined),
    );
    await served('shop.test', file('cluster.pem'));
    const { body } = await cluster.ask<{ TLSInfo: { TrustRoot: string } }>(1, 'GET', '/swarm');
    expect(readFileSync(file('cluster.pem'), 'utf8')).to.not.equal(body.TLSInfo.TrustRoot);
  });

  it('come from a secret, and are kept when the replacement does not match the key', async () => {
    for (const name of ['own', 'other']) {
      const request =
        'req -x509 -newkey rsa:2048 -nodes -subj /CN=own.test -addext subjectAltName=DNS:own.test'.split(' ');
      await run('openssl', [...request, '-keyout', file(`${name}.key`), '-out', file(`${name}.crt`)]);
    }
    for (const name of ['own.crt', 'own.key', 'other.crt'])
      await cluster.docker(['secret', 'create', name, file(name)]);
    await create('own', 'own.test', 'enxame.http.certificate=own.crt,own.key');
    const serial = await served('own.test', file('own.crt'));
    await label('own', 'enxame.http.certificate=other.crt,own.key');
    for (const command of ['routes', 'status'])
      await reported(command, 'the private key does not match the certificate');
    expect(await served('own.test', file('own.crt'))).to.equal(serial);
    await served('shop.test', file('cluster.pem'));
    await cluster.docker(['service', 'rm', 'own']);
  });

  it('come from one order when the leader is killed during it and the challenge arrives at another node', async () => {
    const leader = await cluster.leader(nodes);
    const [pid, follower] = [cluster.managerPid(leader), await toFollower()];
    let isKilled = false;
    pebble.route = async () => {
      isKilled ||= process.kill(pid, 'SIGKILL');
      return follower;
    };
    dns.names.add('shop.test');
    // The command may lose its connection, because it triggers the order during which the leader is killed.
    await useAcme(pebble, '--eab-kid', 'customer', '--eab-hmac-key', hmacKey).catch((error: unknown) =>
      expect(isKilled, String(error)).to.equal(true),
    );
    await served('shop.test', pebble.issuerFile);
    expect([isKilled, pebble.count(/Added order/), pebble.count(/Issued certificate/)]).to.deep.equal([
      true,
      1,
      1,
    ]);
    await served('shop.internal', file('cluster.pem'));
    await cluster.allReachable(nodes, 3, 90_000);
  });

  it('come by TLS-ALPN-01 when the CA cannot reach port 80, while other names fail', async () => {
    const follower = await toFollower();
    pebble.route = async (port) => (port === 443 ? follower : undefined);
    dns.names.add('alpn.test').add('blocked.test');
    await create('more', 'alpn.test,blocked.test,missing.test');
    await served('alpn.test', pebble.issuerFile);
    await reported('routes', 'missing.test does not resolve');
    await reported('status', 'the CA refused the order');
    expect(pebble.log).to.not.contain('missing.test');
    await served('blocked.test', file('cluster.pem'));
    await cluster.docker(['service', 'rm', 'more']);
  });

  it('come from one order when the CA is busy, late or loses its answer at every step', async () => {
    const follower = await toFollower();
    pebble.route = async () => follower;
    const counts = (): number[] => [pebble.count(/Added order/), pebble.count(/Issued certificate/)];
    const expected = counts().map((count) => count + 1);
    const front = pebble.front!;
    front.faults = {
      dir: [503],
      'nonce-plz': [503],
      'sign-me-up': [429],
      'order-plz': [429, 'late'],
      'my-order': [503],
      authZ: [503],
      chalZ: ['lost'],
      'finalize-order': [503, 'lost'],
      certZ: [503, 429],
    };
    await useAcme(pebble);
    dns.names.add('busy.internal');
    await create('busy', 'busy.internal');
    await served('busy.internal', pebble.issuerFile);
    expect([counts(), Object.values(front.faults).flat()]).to.deep.equal([expected, []]);
    await cluster.docker(['service', 'rm', 'busy']);
  });

  it('are ordered again without the usual delay when the user retries, or when the DNS record changes', async () => {
    const follower = await toFollower();
    pebble.route = async () => undefined;
    dns.names.add('retried.test').add('moved.test');
    dns.address = '127.0.0.2';
    await create('late', 'retried.test,moved.test');
    await reported('routes', 'http://retried.test:');
    await reported('routes', 'http://moved.test:');
    const orders = pebble.count(/Added order/);
    expect(await enxame('gateway', 'retry', 'Retried.test.')).to.contain('Ordering again: retried.test\n');
    await eventually('another order', 60_000, async () => pebble.count(/Added order/) > orders);
    expect((await tryEnxame('gateway', 'retry', 'typo.test')).stderr).to.contain('no HTTPS route');
    pebble.route = async () => follower;
    dns.address = '127.0.0.1';
    for (const name of ['retried.test', 'moved.test']) await served(name, pebble.issuerFile);
    await cluster.docker(['service', 'rm', 'late']);
  });

  it("come from Traefik's acme.json, although one of its entries is damaged", async () => {
    const nowMs = Date.now();
    const ca = await createRootCa({ nowMs });
    const { pem } = await issueSiteCertificate({ ca, names: ['old.test', '*.old.test'], nowMs });
    const [certificate, key] = pem.split(/(?=-----BEGIN PRIVATE)/).map((part) => btoa(part));
    const Certificates = [
      { domain: { main: 'bad.test' }, certificate },
      { domain: { main: 'old.test' }, certificate, key },
    ];
    writeFileSync(file('old.pem'), ca.certificatePem);
    writeFileSync(file('acme.json'), JSON.stringify({ le: { Certificates } }));
    const { code, stdout, stderr } = await tryEnxame('gateway', 'import-certificates', file('acme.json'));
    expect([code, stdout]).to.deep.equal([1, 'Imported old.test, *.old.test\n']);
    expect(stderr).to.contain('cannot import bad.test: it contains no PEM private key');
    dns.names.add('old.test').add('www.old.test');
    await create('old', 'old.test,www.old.test');
    for (const name of ['old.test', 'www.old.test']) await served(name, file('old.pem'));
  });

  it('need a DNS provider that lego has, with its variables', async () => {
    expect(await useAcme(pebble, '--dns', 'nobody').catch(String)).to.contain(
      'the installed lego does not support it',
    );
    expect(await useAcme(pebble, '--dns', 'exec').catch(String)).to.contain('missing: EXEC_PATH');
    expect(await enxame('gateway', 'acme')).to.not.contain('DNS provider');
  });

  it('come by DNS-01 for a wildcard with its names, and for a name without an address', async () => {
    const lego = (await run('sh', ['-c', 'command -v lego'])).stdout.trim();
    // Without this option lego would look for the zone's own name servers, through the machine's resolver.
    writeFileSync(file('lego'), `#!/bin/sh\nexec ${lego} --dns.disable-cp "$@"\n`, { mode: 0o755 });
    writeFileSync(file('provider'), `#!/bin/sh\necho "$3" > ${folder}/"$2"txt\n`, { mode: 0o755 });
    const variables = [
      '\uFEFF# A script',
      `export EXEC_PATH="${file('provider')}"`,
      'EXEC_POLLING_INTERVAL=1',
      `PATH=${folder}`,
    ];
    writeFileSync(file('dns.env'), variables.join('\r\n'));
    dns.textsOf = (name) =>
      existsSync(file(`${name}.txt`)) ? [readFileSync(file(`${name}.txt`), 'utf8').trim()] : [];
    await create('wild', '*.shop.test,www.shop.test');
    await reported('routes', 'a wildcard certificate needs the DNS-01');
    // One 503 for each order. If it were mistaken for a failed validation, it would cost five minutes and an extra
    // order for www.shop.test.
    pebble.front!.faults = { 'finalize-order': [503, 503] };
    await useAcme(pebble, '--dns', 'exec', '--dns-credentials', file('dns.env'));
    const serial = await served('any.shop.test', pebble.issuerFile);
    expect(await served('www.shop.test', pebble.issuerFile)).to.equal(serial);
    await served('shop.internal', pebble.issuerFile);
    expect(pebble.front!.faults).to.deep.equal({ 'finalize-order': [] });
    expect(pebble.log).to.not.match(/www\.shop\.test|old\.test/);
    expect(pebble.count(/There are now 2 accounts/)).to.equal(0);
    await cluster.docker(['service', 'rm', 'wild']);
  });

  it('are replaced from another CA, and renewed with its renewal information', async () => {
    const follower = await toFollower();
    shortLived.route = async () => follower;
    await shortLived.start(hostAddress, resolver, 12);
    expect(await useAcme(shortLived).catch(String)).to.match(
      /would replace the valid certificates.*add --yes/s,
    );
    await useAcme(shortLived, '--yes');
    const first = await served('shop.test', shortLived.issuerFile);
    await eventually('a renewal', 120_000, async () => {
      const isRenewed = shortLived.count(/is a replacement of/) > 0;
      return isRenewed && (await handshake(1, 'shop.test', shortLived.issuerFile)) !== first;
    });
    expect(shortLived.count(/GET .*renewalInfo/)).to.be.above(0);
  });
});
