/**
 * Tests the main use case, from installation to removal, on an unprepared server: Debian 13, or Debian 12 with
 * ENXAME_STOCK_RELEASE=12. The steps build on each other. Every command is slow under emulation, so there are few.
 */
import { expect } from 'chai';
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { busyboxArchive } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import { makePackage } from '../machines/installation.js';
import { clientAddress, serverAddress, StockServer } from './server.js';

const release = process.env['ENXAME_STOCK_RELEASE'] ?? '13';
const stackFile = fileURLToPath(new URL('../../../e2e/stock-server/stack.yml', import.meta.url));
const socketcallSource = fileURLToPath(new URL('../../../e2e/stock-server/socketcall.c', import.meta.url));
const page = `http://${serverAddress}:8080/`;
/** Plain HTTP, which the gateway redirects to HTTPS. */
const site = 'http://shop.internal/';
const throughGateway = ['-kL', '--connect-to', `::${serverAddress}:`];
const task = '$(docker ps -q -f name=shop_web)';
const apt = 'DEBIAN_FRONTEND=noninteractive apt-get -qy';

/** Everything outside the package's files that a node changes on its machine. */
const traces = `ls /sys/class/net; ip rule; ip -4 route show table all; cat /proc/sys/net/ipv4/ip_forward
  if command -v nft >/dev/null; then nft list tables | grep enxame || true; fi
  iptables -S | grep enxame || true; ip6tables -S | grep enxame || true
  find /run /etc /var/lib /usr/lib /sys/fs/cgroup -maxdepth 3 -name '*enxame*' -not -path '/run/systemd/*' -not -path '/var/lib/systemd/*'
  grep enxame /proc/self/mountinfo || true; pgrep -l 'enxame|haproxy' || true`;

describe(`a stock Debian ${release} server`, function () {
  this.timeout(1_200_000);
  this.slow(0);
  this.bail(true);
  let server: StockServer;
  let folder: string;
  let packageName: string;
  let tracesBefore: string;

  before(async () => {
    server = new StockServer();
    folder = mkdtempSync(join(tmpdir(), 'enxame-stock-files-'));
    const [packageFile] = await Promise.all([makePackage(), server.start(release)]);
    packageName = basename(packageFile);
    writeFileSync(join(folder, 'busybox.tar'), await busyboxArchive());
    await server.upload(packageFile, stackFile, join(folder, 'busybox.tar'));
  });

  afterEach(async function () {
    if (this.currentTest?.state !== 'failed') return;
    const state =
      'journalctl -u enxame -n 60 --no-pager; dmesg | grep DENIED; docker service ps --no-trunc shop_web';
    console.log((await server.trySh(state, 60_000)).stdout);
  });

  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('has cgroup v2, AppArmor and udev, and no Docker', async () => {
    const facts = await server.sh(`cut -d. -f1 /etc/debian_version; stat -fc %T /sys/fs/cgroup
      cat /sys/module/apparmor/parameters/enabled; systemctl is-active systemd-udevd; command -v docker || echo none`);
    expect(facts.split('\n')).to.deep.equal([release, 'cgroup2fs', 'Y', 'active', 'none']);
  });

  it('gets a firewall that lets in only SSH', async () => {
    await server.sh('ufw allow 22/tcp; ufw --force enable');
    expect(await server.sh('ufw status verbose')).to.contain('deny (incoming)');
    tracesBefore = await server.sh(traces);
  });

  it('installs the package with apt, and creates a swarm', async () => {
    const said = await server.sh(`${apt} install ./${packageName} 2>&1`);
    expect(said, said).to.contain('The docker command is ready to use.').and.contain('Self-test passed');
    // On a busy host, the emulated manager can take longer to start than the command waits.
    const { code, stderr } = await server.trySh('docker swarm init');
    if (code !== 0) expect(stderr).to.contain('continue in the background');
    const joinCommand = await server.sh('until docker swarm join-token worker; do sleep 10; done');
    expect(joinCommand).to.contain(`${serverAddress}:2377`);
  });

  it('deploys a stack that a client outside reaches', async () => {
    await server.sh(`docker load -q -i busybox.tar; echo sesame > password.txt
      VERSION=1 docker stack deploy --resolve-image never -c stack.yml shop`);
    await server.awaitPage(page, 'version 1, password sesame');
  });

  it('serves the stack over HTTPS through the gateway', async () => {
    await server.awaitPage(site, 'version 1, password sesame', ...throughGateway);
  });

  it('updates the stack', async () => {
    await server.sh('VERSION=2 docker stack deploy --resolve-image never -c stack.yml shop');
    await server.awaitPage(page, 'version 2, password sesame');
  });

  it('runs commands in the task, which is confined and limited, and has DNS and outbound access', async () => {
    const outside = spawn('nsenter', server.clientArguments('busybox', 'nc', '-l', '-p', '7000'));
    outside.stdin.end('hello from outside\n');
    try {
      const said = await server.sh(`docker exec ${task} sh -ec '
        cat /proc/1/attr/current; cd /sys/fs/cgroup; cat memory.max cpu.max pids.max
        wget -qO- http://web:8080/; nc ${clientAddress} 7000; cat /data/history'`);
      expect(said.split('\n')).to.deep.equal([
        'docker-default (enforce)',
        '67108864',
        '50000 100000',
        '50',
        'version 2, password sesame',
        'hello from outside',
        'started 1',
        'stopped 1',
        'started 2',
      ]);
    } finally {
      outside.kill();
    }
  });

  it('lets a 32-bit program use the network, and denies it blocked families once an older profile is replaced', async () => {
    const program = join(folder, 'socketcall');
    const flags = ['-m32', '-static', '-nostdlib', '-fno-pie', '-fno-stack-protector'];
    execFileSync('gcc', [...flags, '-o', program, socketcallSource]);
    await server.upload(program);
    const ask = `docker exec ${task} /data/socketcall`;
    const confined = 'inet works, alg denied, vsock denied';
    expect(await server.sh(`docker cp -q socketcall ${task}:/data/; ${ask}`)).to.equal(confined);

    const older =
      'abi <abi/3.0>, profile docker-default flags=(attach_disconnected) { file, network, capability, signal, ptrace, }';
    expect(await server.sh(`echo '${older}' | apparmor_parser --replace --skip-cache; ${ask}`)).to.equal(
      'inet works, alg not denied, vsock not denied',
    );
    await server.sh('systemctl restart enxame');
    await eventually(
      'the current profile',
      600_000,
      async () => (await server.trySh(ask)).stdout.trim() === confined,
    );
  });

  it('keeps its interface settings when the machine reapplies its sysctls', async () => {
    const settings = await server.sh(`systemctl restart systemd-sysctl; sysctl -q --system
      cat /proc/sys/net/ipv4/conf/{e????-*,xnode-*}/rp_filter | sort -u`);
    expect(settings).to.equal('0');
  });

  it('serves the stack again after a reboot, with its volume', async () => {
    await server.reboot();
    await server.awaitPage(site, 'version 2, password sesame', ...throughGateway);
    await server.awaitPage(page, 'version 2, password sesame');
    expect(await server.sh(`docker exec ${task} cat /data/history`)).to.match(/^started 1\n[^]*\nstarted 2$/);
    expect(await server.sh('dmesg | grep DENIED || true')).to.equal('');
  });

  it('backs up the volume while its task is frozen', async () => {
    // Emulation can take longer than the default pause.
    const said = await server.sh(`enxame backup target set /srv/backups --quiet > recovery.key
      docker service update -d --label-add enxame.backup.max-pause=5m shop_web
      docker exec ${task} sh -c 'echo backed up >> /data/history'
      enxame volume backup shop_data`);
    // A pause of exactly 0s would mean that no task was frozen.
    expect(said, said).to.match(/paused for (?!0s)\d/);
  });

  it('loses all its data, and gets the stack back with one command', async () => {
    await server.sh('enxame sweep; systemctl stop enxame; find /var/lib/enxame -mindepth 1 -delete');
    const said = await server.sh('enxame restore --from /srv/backups --key-file recovery.key');
    expect(said).to.contain('1 service, 1 secret').and.contain('volume shop_data (');
    await server.awaitPage(site, 'version 2, password sesame', ...throughGateway);
    expect(await server.sh(`docker exec ${task} cat /data/history`)).to.match(
      /^started 1\n[^]*\nbacked up\nstarted 2$/,
    );
  });

  it('purges the package without a trace', async () => {
    await server.sh(`${apt} purge enxame && test -d /var/lib/enxame/volumes && rm -r /var/lib/enxame`);
    expect(await server.sh(traces)).to.equal(tracesBefore);
  });
});
