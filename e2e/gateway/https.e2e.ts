/** Certificates from the cluster's CA, from secrets and from Pebble, as clients of every gateway see them. */
import { expect } from 'chai';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { TestDnsServer } from '../../apps/manager/src/certificates/testing/dns-server.js';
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
  let [hostAddress, resolver] = ['', ''];

  const tryEnxame = (...args: string[]): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment() });
  async function enxame(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(...args);
    expect([code, stderr], args.join(' ')).to.deep.equal([0, '']);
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
    writeFileSync(file('cluster.pem'), await eventually('the CA', 30_000, () => enxame('gateway', 'ca')));
    await served('shop.test', file('cluster.pem'));
    const { body } = await cluster.ask<{ TLSInfo: { TrustRoot: string } }>(1, 'GET', '/swarm');
    expect(readFileSync(file('cluster.pem'), 'utf8')).to.not.equal(body.TLSInfo.TrustRoot);
  });

  it("come from a secret, and stay when its replacement has another's key", async () => {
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
    // The command may lose its connection to the leader that it has just set to work.
    await useAcme(pebble).catch((error: unknown) => expect(isKilled, String(error)).to.equal(true));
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

  it('come by DNS-01 for a wildcard', async () => {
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
    await create('wild', '*.shop.test');
    await reported('routes', 'a wildcard certificate needs the DNS-01');
    await useAcme(pebble, '--dns', 'exec', '--dns-credentials', file('dns.env'));
    await served('any.shop.test', pebble.issuerFile);
    expect(pebble.count(/There are now 2 accounts/)).to.equal(0);
    await cluster.docker(['service', 'rm', 'wild']);
  });

  it('are replaced from another CA, and renewed with its renewal information', async () => {
    const follower = await toFollower();
    shortLived.route = async () => follower;
    await shortLived.start(hostAddress, resolver, 12);
    await useAcme(shortLived);
    const first = await served('shop.test', shortLived.issuerFile);
    await eventually('a renewal', 120_000, async () => {
      const isRenewed = shortLived.count(/is a replacement of/) > 0;
      return isRenewed && (await handshake(1, 'shop.test', shortLived.issuerFile)) !== first;
    });
    expect(shortLived.count(/GET .*renewalInfo/)).to.be.above(0);
  });
});
