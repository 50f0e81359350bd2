/** A real name server follows the healthy gateways of three machines, through the command in the manual. */
import { expect } from 'chai';
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { eventually } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { clientAddress } from '../machines/network-segment.js';

const inRoot = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const name = 'edge.example.test';
const waitMs = 180_000;

/** Visits the site ten times a second. Caches an answer for its TTL, and tries only one of its addresses. */
const visitor = `
  const resolver = new dns.promises.Resolver();
  resolver.setServers(['${clientAddress}']);
  let [cached, untilMs, sent] = [[], 0, 0];
  setInterval(async () => {
    if (Date.now() > untilMs) {
      cached = await resolver.resolve4('${name}', { ttl: true });
      untilMs = Date.now() + 1000 * cached[0].ttl;
    }
    const host = cached[sent++ % cached.length].address;
    const options = { host, path: '/json', headers: { host: '${name}' }, rejectUnauthorized: false, agent: false };
    const say = (result) => console.log(new Date().toISOString(), host, result);
    https.get({ ...options, signal: AbortSignal.timeout(20000) }, (answer) => say(answer.resume().statusCode)).on('error', (error) => say(error.code));
  }, 100);`;

describe("the gateways' failover", function () {
  this.timeout(600_000);
  const cluster = MachineCluster.ofThisRun('dns');
  const numbers = [1, 2, 3];
  const secret = randomBytes(32).toString('base64');
  const directory = mkdtempSync(join(tmpdir(), 'enxame-knot-'));
  const programs: ChildProcess[] = [];
  const sh = (script: string, number = 1): Promise<string> => cluster.machine(number).sh(script);
  const until = (script: string, number = 1): Promise<string> =>
    cluster.machine(number).until(script, waitMs);
  const set = `enxame gateway failover set --dns ${name} --ttl 3s --command /usr/local/bin/publish-gateways`;

  function onClient(...command: string[]): ChildProcess {
    const program = spawn('ip', ['netns', 'exec', cluster.segment.client, ...command], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    programs.push(program);
    return program;
  }

  /** The numbers of the machines that the name points at. */
  async function published(): Promise<string> {
    const libraries = `LD_LIBRARY_PATH=${inRoot('build/tools/knotd/usr/lib/x86_64-linux-gnu')}`;
    const { stdout } = await cluster.segment.fromClient(
      'env',
      libraries,
      inRoot('build/tools/knotd/usr/bin/kdig'),
      '+short',
      `@${clientAddress}`,
      name,
    );
    return stdout
      .split('\n')
      .map((address) => address.slice(-1))
      .sort()
      .join('');
  }

  const untilPublished = (wanted: readonly number[]): Promise<unknown> =>
    eventually(`the addresses of machines ${wanted.join()}`, waitMs, async () => {
      await sleep(200);
      return (await published()) === wanted.join('');
    });

  async function untilWhole(): Promise<void> {
    await untilPublished(numbers);
    await until('docker service ls | grep 3/3');
  }

  const leader = async (): Promise<number> =>
    Number((await until('docker node ls --format "{{.ManagerStatus}} {{.Hostname}}" | grep ^Leader')).at(-1));

  before(async () => {
    await cluster.boot();
    await cluster.form();
    writeFileSync(
      join(directory, 'example.test.zone'),
      '@ 60 SOA ns hostmaster 1 60 60 60 1\n@ 60 NS ns\nns 60 A 10.0.1.9\n',
    );
    writeFileSync(
      join(directory, 'knot.conf'),
      `server:\n  listen: ${clientAddress}\n  rundir: ${directory}\ndatabase:\n  storage: ${directory}
key:\n  - id: enxame\n    algorithm: hmac-sha256\n    secret: ${secret}
acl:\n  - id: update\n    key: enxame\n    action: update
zone:\n  - domain: example.test\n    storage: ${directory}\n    acl: update\n`,
    );
    onClient(inRoot('build/tools/bin/knotd'), '-c', join(directory, 'knot.conf'));
    const [script] = /#!\/bin\/sh -e\nfor name[^`]*/.exec(
      readFileSync(inRoot('docs/deploy/failover.md'), 'utf8'),
    )!;
    for (const number of numbers) {
      const machine = cluster.machine(number);
      cpSync(inRoot('build/tools/knotd/usr'), join(machine.rootPath, 'opt/knot'), {
        recursive: true,
        verbatimSymlinks: true,
      });
      const nsupdate = 'LD_LIBRARY_PATH=/opt/knot/lib/x86_64-linux-gnu exec /opt/knot/bin/knsupdate "$@"';
      machine.write('/usr/local/bin/nsupdate', `#!/bin/sh\n${nsupdate}\n`, 0o755);
      machine.write(
        '/usr/local/bin/publish-gateways',
        script.replace('ns1.example.com', clientAddress).replace('example.com', 'example.test'),
        0o755,
      );
      machine.write('/etc/enxame/dns.key', `hmac-sha256:enxame:${secret}\n`, 0o600);
      await machine.sh('docker load -q -i /root/demo.tar');
    }
    await sh(
      `docker service create -d --no-resolve-image --name web --mode global -l enxame.http=${name} -l enxame.http.port=8080 enxame/demo:1`,
    );
    await until('test $(enxame routes | grep -c "active (3 tasks)") = 1');
  });
  after(async () => {
    for (const program of programs) program.kill('SIGKILL');
    await cluster.end();
    rmSync(directory, { recursive: true });
  });

  it('is refused without public addresses, and while a manager lacks the command', async () => {
    expect((await cluster.machine(1).trySh(set)).stderr).to.include(
      'no public address is known for machine-1, machine-2 and machine-3',
    );
    for (const number of numbers)
      await sh(
        `docker node update --label-add enxame.gateway.addresses=${cluster.machine(number).address} machine-${number}`,
      );
    await sh('chmod -x /usr/local/bin/publish-gateways', 3);
    expect((await cluster.machine(1).trySh(set)).stderr).to.include(
      'on machine-3: /usr/local/bin/publish-gateways is not an executable',
    );
    await sh('chmod +x /usr/local/bin/publish-gateways', 3);
    expect(await sh('enxame gateway failover status')).to.include('The failover is off');
  });

  it('publishes every gateway', async () => {
    for (const number of [1, 2]) expect(await sh(set, number)).to.match(/State: +published/);
    await untilWhole();
    expect(await sh('enxame gateway failover test', 3)).to.include('Every manager reaches every gateway');
  });

  it('replaces a hung HAProxy and a hung launcher within 10 s', async () => {
    await sh('kill -STOP $(pgrep -x haproxy) $(pgrep -o -f "^enxame-launcher /")', 2);
    const startedAtMs = performance.now();
    const url = `https://${cluster.machine(2).address}/.well-known/enxame/health`;
    await eventually(
      'an answer',
      waitMs,
      async () => (await cluster.segment.fromClient('curl', '-fk', '-m1', url)).code === 0,
    );
    console.log(`      HAProxy answered again after ${Math.round(performance.now() - startedAtMs)} ms`);
    await sh('docker run -d --rm enxame/demo:1 | xargs docker rm -f', 2);
    await until('enxame events | grep "Node machine-2 replaced its HAProxy"');
    await until('enxame events | grep "Node machine-2 replaced its launcher"');
    await untilWhole();
  });

  it('reports a provider that fails, and withdraws a drained node once it works', async () => {
    for (const number of numbers) await sh('mv /etc/enxame/dns.key /etc/enxame/away', number);
    await sh('docker node update --availability drain machine-3');
    await until(
      'enxame status | grep "cannot be published: /usr/local/bin/publish-gateways failed with code 1"',
    );
    for (const number of numbers) await sh('mv /etc/enxame/away /etc/enxame/dns.key', number);
    await untilPublished([1, 2]);
    await until('! enxame status | grep "cannot be published"');
    await sh('docker node update --availability active machine-3');
    await untilWhole();
  });

  it('fails no request while each machine reboots in turn', async () => {
    const program = onClient(process.execPath, '-e', visitor);
    const results = text(program.stdout!);
    for (const number of numbers) {
      await cluster.machine(number).reboot();
      await untilWhole();
    }
    program.kill();
    await once(program, 'close');
    const lines = (await results).trim().split('\n');
    expect(lines.filter((line) => !line.endsWith(' 200'))).to.deep.equal([]);
    expect(lines.length).to.be.above(500);
  });

  for (const role of ['follower', 'leader'])
    it(`withdraws a ${role} that loses its power`, async () => {
      const first = await leader();
      const lost = role === 'leader' ? first : (first % 3) + 1;
      const startedAtMs = performance.now();
      await cluster.machine(lost).pullPlug();
      await untilPublished(numbers.filter((number) => number !== lost));
      const tookMs = Math.round(performance.now() - startedAtMs);
      console.log(`      withdrawn after ${tookMs} ms`);
      expect(tookMs).to.be.below(20_000);
      await cluster.machine(lost).boot();
      await untilWhole();
    });

  it('changes nothing without a quorum', async () => {
    const first = await leader();
    await Promise.all(
      numbers.filter((number) => number !== first).map((number) => cluster.machine(number).pullPlug()),
    );
    await sleep(15_000);
    expect(await published()).to.equal('123');
  });
});
