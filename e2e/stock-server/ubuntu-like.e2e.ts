/**
 * Debian 13 with the traits of Ubuntu 24.04 and 26.04 (see deploy/setup/stock-server-disk.mjs) installs a release with apt, runs
 * the tutorial's project, and keeps running through a library upgrade. The steps build on each other.
 */
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyExample, exampleImages } from '../harness/example-images.js';
import { installCommands, makeTestRelease, testRelease } from '../servers/release.js';
import { serverAddress, StockServer } from './server.js';

const throughGateway = ['-k', '--connect-to', `::${serverAddress}:`];

describe("a server with Ubuntu's traits", function () {
  this.timeout(1_800_000);
  this.slow(0);
  const server = new StockServer();
  const folder = mkdtempSync(join(tmpdir(), 'enxame-stock-files-'));

  before(async () => {
    await makeTestRelease();
    await server.start('ubuntu-like');
    await server.sh('mkdir /srv/release');
    const files = ['InRelease', 'Packages', 'Packages.gz', 'enxame.gpg', '*.deb'];
    await server.unpack(testRelease.directory, files, '/srv/release');
  });
  afterEach(async function () {
    if (this.currentTest?.state !== 'failed') return;
    console.log(
      (await server.trySh('journalctl -u enxame -n 40 --no-pager; dmesg | grep DENIED', 60_000)).stdout,
    );
  });
  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('installs from the signed repository, and is not restarted by needrestart', async () => {
    const said = await server.sh(`export DEBIAN_FRONTEND=noninteractive; exec 2>&1
      ${installCommands('file:///srv/release')}`);
    expect(said, said).to.contain('Self-test passed').and.not.contain('Not tested');
    expect(said, said).to.contain('Setting up wireguard-tools').and.not.contain('systemctl restart enxame');
  });

  it('becomes a cluster through sudo-rs and the Rust coreutils', async () => {
    const tools = await server.sh("su ubuntu -c 'sudo --version; sudo readlink -f $(command -v ls)' 2>&1");
    expect(tools).to.match(/^sudo-rs .*\n\/usr\/bin\/coreutils$/);
    const program = join(testRelease.clone, 'dist/programs/enxame.js');
    const said = await server.enxameOnClient(program, 'up', '--yes', `ubuntu@${serverAddress}`);
    expect(said).to.contain('Self-test passed on 1 of 1 node');
  });

  it("runs the tutorial's project, whose PostgreSQL has a stacked AppArmor label", async () => {
    copyExample(join(folder, 'shop'));
    writeFileSync(join(folder, 'shop/.env'), 'DB_PASSWORD=correct-horse\n');
    const imports = exampleImages().map(({ name, changes, root }, index) => {
      writeFileSync(join(folder, `${index}.tar`), root);
      return `docker import ${changes.map((change) => `--change '${change}'`).join(' ')} ${index}.tar ${name}`;
    });
    await server.unpack(folder, ['.'], '/srv');
    const said = await server.sh(`cd /srv; ${imports.join('; ')}; cd shop; enxame deploy --yes 2>&1`);
    expect(said).to.contain('shop is up');
    await server.awaitPage('https://shop.localhost/', 'Welcome to the shop', ...throughGateway);
    const label = await server.sh('docker exec $(docker ps -q -f name=shop_db) cat /proc/1/attr/current');
    expect(label).to.match(/^docker-default\/\/&unconfined /);
  });

  it('keeps its agent when an upgrade of the C library makes needrestart restart other services', async () => {
    const pids = async (): Promise<string[]> =>
      (await server.sh('systemctl show -P MainPID enxame; systemctl show -P MainPID cron')).split('\n');
    const [agent, cron] = await pids();
    const said = await server.sh('DEBIAN_FRONTEND=noninteractive apt-get -qy install --reinstall libc6 2>&1');
    const [agentAfter, cronAfter] = await pids();
    expect(cronAfter, said).to.not.equal(cron);
    expect(agentAfter, said).to.equal(agent);
    expect(said, said).to.match(/deferred:[^]*enxame\.service/);
    await server.awaitPage('https://shop.localhost/', 'Welcome to the shop', ...throughGateway);
  });
});
