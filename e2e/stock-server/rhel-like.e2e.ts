/**
 * Debian 13 with the traits of RHEL's family (see deploy/setup/stock-server-disk.mjs) installs the tarball, follows its
 * advice, and runs a stack behind firewalld, with its data on XFS. The steps build on each other.
 */
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { busyboxArchive } from '../harness/busybox-image.js';
import { makeTarball } from '../machines/installation.js';
import { serverAddress, StockServer } from './server.js';

const stackFile = fileURLToPath(new URL('../../../e2e/stock-server/stack.yml', import.meta.url));
const throughGateway = ['-kL', '--connect-to', `::${serverAddress}:`];
const task = '$(docker ps -q -f name=shop_web)';

describe("a server with RHEL's traits", function () {
  this.timeout(1_800_000);
  this.slow(0);
  this.bail(true);
  const server = new StockServer();
  const folder = mkdtempSync(join(tmpdir(), 'enxame-stock-files-'));

  async function awaitSite(): Promise<void> {
    await server.awaitPage(`http://${serverAddress}:8080/`, 'version 1, password sesame');
    await server.awaitPage('http://shop.internal/', 'version 1, password sesame', ...throughGateway);
  }

  before(async () => {
    const secondDisk = join(folder, 'xfs');
    execFileSync('/sbin/mkfs.xfs', ['-q', '-d', `file,name=${secondDisk},size=1g`]);
    const started = server.start('rhel-like', { bootOptions: ['security=selinux'], secondDisk });
    const [tarball] = await Promise.all([makeTarball(), started]);
    writeFileSync(join(folder, 'busybox.tar'), await busyboxArchive());
    await server.upload(tarball, stackFile, join(folder, 'busybox.tar'));
    await server.sh('restorecon /var/lib/enxame');
  });
  afterEach(async function () {
    if (this.currentTest?.state !== 'failed') return;
    const state = 'journalctl -u enxame -n 40 --no-pager; journalctl -b -g "avc: +denied" -n 40 --no-pager';
    console.log((await server.trySh(state, 120_000)).stdout);
  });
  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('has enforcing SELinux, firewalld and XFS', async () => {
    const facts = await server.sh(`getenforce; until firewall-cmd --state 2>/dev/null; do sleep 5; done
      stat -fc %T /var/lib/enxame`);
    expect(facts.split('\n')).to.deep.equal(['Enforcing', 'running', 'xfs']);
  });

  it("says what to change, because SELinux keeps nft from reading the node's rules", async () => {
    await server.sh(`mv enxame-*.tar.gz /home/alma; cd /home/alma; chown alma enxame-*
      setpriv --reuid alma --regid alma --clear-groups sh -c 'umask 027; tar -xzf enxame-*.tar.gz'
      restorecon -R .`);
    const { code, stderr } = await server.trySh('/home/alma/enxame-*/install.sh');
    expect(stderr, stderr).to.contain('run "setenforce 0"');
    expect(code).to.equal(1);
  });

  it("installs a tarball that a user has unpacked, and follows the script's advice", async () => {
    const said = await server.sh('setenforce 0; /home/alma/enxame-*/install.sh 2>&1');
    expect(said, said).to.contain('Self-test passed');
    const [advice = ''] = /firewall-cmd --permanent .*/.exec(said) ?? [];
    expect(await server.sh(advice)).to.equal('success\nsuccess');
    expect(await server.sh('restorecon -nvR /usr/lib/enxame /usr/bin/enxame; stat -c "%U %a" /usr')).to.equal(
      'root 755',
    );
  });

  it('deploys a stack that a client reaches, also after firewalld has reloaded its rules', async () => {
    // On a busy host, the emulated manager can take longer to start than the command waits.
    await server.trySh('docker swarm init');
    await server.sh(`until docker swarm join-token worker; do sleep 10; done
      docker load -q -i busybox.tar; echo sesame > password.txt
      VERSION=1 docker stack deploy --resolve-image never -c stack.yml shop`);
    await awaitSite();
    await server.sh('firewall-cmd --reload');
    await awaitSite();
    expect(await server.sh(`docker exec ${task} wget -qO- http://web:8080/`)).to.contain('version 1');
  });

  it('backs up the volume and restores it', async () => {
    // Emulation can take longer than the default pause.
    await server.sh(`enxame backup target set /srv/backups --quiet > recovery.key
      docker exec ${task} sh -c 'echo backed up >> /data/history'
      docker service update -d --label-add enxame.backup.max-pause=5m shop_web
      enxame volume backup shop_data
      docker exec ${task} sh -c 'echo too late >> /data/history'
      enxame volume restore --yes shop_data`);
    await awaitSite();
    expect(await server.sh(`docker exec ${task} cat /data/history`)).to.equal(
      'started 1\nbacked up\nstarted 1',
    );
  });
});
