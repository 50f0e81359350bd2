/** Installs the package as users do, with dpkg on Debian with systemd, and removes it without a trace. */
import { expect } from 'chai';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { makePackage } from '../machines/installation.js';
import type { Machine } from '../machines/machine.js';
import { installDockerIo } from '../machines/other-programs.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));

describe('package on a machine', function () {
  this.timeout(600_000);
  const cluster = MachineCluster.ofThisRun('package');
  let machine: Machine;

  before(async () => {
    const file = await makePackage();
    machine = await cluster.bootWithout();
    copyFileSync(file, join(machine.rootPath, 'root/enxame.deb'));
    copyFileSync(join(repository, 'build/demo/enxame-demo-1.tar'), join(machine.rootPath, 'root/demo.tar'));
  });
  after(() => cluster.end());

  const traces = (): Promise<string> =>
    machine.sh(
      `nft list tables; ip -o link | cut -d: -f2; ip rule; ip route show table all | grep -v broadcast; ls -d /run/enxame /run/docker.sock* /var/lib/enxame/* /usr/bin/docker /etc/systemd/system/docker.socket.d 2>&1
       find /sys/fs/cgroup -name '*enxame*'; grep -c enxame /proc/self/mountinfo; ps -eo args | grep -c '/[e]nxame/'; true`,
    );

  it('runs, upgrades and uninstalls', async () => {
    // The machine's link-local address gets its route when duplicate address detection is over, a second or two after the boot.
    await eventually(
      'its own routes',
      20_000,
      async () => !(await machine.sh('ip addr')).includes('tentative'),
    );
    const before = await traces();
    const words = await machine.sh('dpkg -i /root/enxame.deb', 120_000);
    expect(words).to.match(
      /Enxame \S+ is running on machine-1 \(10\.0\.1\.11\)\.\nThe docker command is ready to use\.\nSelf-test passed/,
    );
    expect(await machine.sh('/usr/lib/enxame/bin/haproxy -v')).to.match(/HAProxy version 3\.0\.\S+\+enxame /);
    const versions = await machine.sh('enxame --version --verbose');
    const node = await machine.sh('/usr/lib/enxame/bin/node -p process.versions.node');
    expect(node).to.match(/^24\./);
    for (const line of [`nodejs ${node}\n`, 'haproxy 3.0.', 'docker-cli ', 'restic 0.', 'libisal2 '])
      expect(versions).to.contain(`\n${line}`);
    const notices = await machine.sh('cat /usr/lib/enxame/NOTICES');
    for (const name of ['nodejs', 'libisal2', 'restic', '@nestjs/core', 'nodemailer', 'preact'])
      expect(
        new RegExp(`^${name} \\S+ \\(.+\\)\n\n[^=]{200}`, 'm').test(notices),
        `the notice of ${name}`,
      ).to.equal(true);
    const goModules = await machine.sh(`grep -o 'pkg:golang/[^@]*' /usr/lib/enxame/sbom.cdx.json`);
    expect(goModules).to.contain('golang/stdlib');
    await machine.sh('docker load -i /root/demo.tar && docker run -d --name shop -p 80:8080 enxame/demo:1');
    const startedAt = await machine.sh('docker inspect -f {{.State.StartedAt}} shop');
    expect(await machine.sh('curl -s localhost')).to.contain('version 1');

    await machine.sh(
      `mkdir -p /etc/enxame; echo '{"metrics-addr": "127.0.0.1:9323", "bip": "10.66.0.5/24", "mtu": 1300, "icc": false}' > /etc/enxame/config.json`,
    );
    await machine.sh('dpkg -i /root/enxame.deb', 120_000);
    expect(await machine.sh('docker inspect -f "{{.State.Running}} {{.State.StartedAt}}" shop')).to.equal(
      `true ${startedAt}`,
    );
    await machine.sh('systemctl reload enxame && docker ps');
    const other = await machine.sh(
      `docker run -d --name other enxame/demo:1 > /dev/null
       docker inspect -f '{{.NetworkSettings.Gateway}} {{.NetworkSettings.IPAddress}}' other
       in="nsenter -n -t $(docker inspect -f '{{.State.Pid}}' other)"
       $in ip link show eth0 | grep -o 'mtu [0-9]*'; docker run -d --name third enxame/demo:1 > /dev/null
       $in curl -sm2 "$(docker inspect -f '{{.NetworkSettings.IPAddress}}' third):8080" || echo apart`,
    );
    expect(other).to.match(/^10\.66\.0\.5 10\.66\.0\.\d+\nmtu 1300\napart$/);
    expect(await machine.sh('curl -s localhost:9323/metrics')).to.match(
      /^container_memory_usage_bytes\{id="\/docker\/\w{64}",name="shop",.*\} [1-9]\d+$/m,
    );

    const advice = await machine.sh('dpkg --purge enxame 2>&1', 120_000);
    expect(await machine.sh('ls /var/lib/enxame')).to.contain('volumes');
    await machine.sh(/To delete them, run: (.*)/.exec(advice)![1]!);
    await eventually('no trace', 20_000, async () => {
      const left = await traces();
      return left === before || Promise.reject(new Error(`${left}\nand before:\n${before}`));
    });
  });

  it('fails, and says why, if the node does not start', async () => {
    await machine.sh(`mkdir -p /etc/enxame; echo '{"mtu": ' > /etc/enxame/config.json`);
    const { code, stderr } = await machine.trySh('dpkg -i /root/enxame.deb', 120_000);
    expect(stderr).to.match(/config\.json[^]*the node did not start[^]*dpkg --configure enxame/);
    expect(code).to.equal(1);
    await machine.sh('rm /etc/enxame/config.json');
    expect(await machine.sh('dpkg --configure enxame', 120_000)).to.contain('is running on machine-1');
  });

  it('says that autolock has locked a manager', async () => {
    await machine.sh('docker swarm init --autolock');
    const said = await machine.sh('dpkg -i /root/enxame.deb 2>&1', 120_000);
    await machine.sh('docker swarm leave --force');
    expect(said).to.contain('run here: docker swarm unlock').and.not.contain('ready to use');
  });

  it('is purged by "enxame machine rm" after a plain removal, which says what it has kept', async () => {
    // The command must outlive the package.
    await machine.sh('cp -a /usr/lib/enxame /root/client');
    const remove = '/root/client/bin/node /root/client/dist/programs/enxame.js machine rm --yes localhost';
    expect(await machine.sh(remove, 120_000)).to.contain('keep images and volumes in /var/lib/enxame: done');
    await machine.sh(`mkdir -p /etc/enxame; echo '{"data-root": "/data"}' > /etc/enxame/config.json`);
    const { code, stderr } = await machine.trySh(`${remove} --purge`, 120_000);
    expect(stderr).to.match(/^Warning: machine-1: .*"\/data" is kept[^]*not all of its data was deleted/m);
    expect(code).to.equal(1);
    expect(await machine.sh('ls /var/lib/enxame/* 2> /dev/null || true')).to.equal('');
    expect(await machine.sh(`${remove} --purge`)).to.contain('Enxame is not installed');
  });

  it('does not start or wait for the node when policy-rc.d forbids it', async () => {
    machine.write('/usr/sbin/policy-rc.d', '#!/bin/sh\nexit 101\n', 0o755);
    const { code, stdout, stderr } = await machine.trySh('dpkg -i /root/enxame.deb');
    await machine.sh('rm /usr/sbin/policy-rc.d');
    expect(code, stderr).to.equal(0);
    expect(stderr.replace(/^Created symlink.*\n/, '')).to.equal('');
    expect(stdout).to.contain('policy-rc.d forbids starting it');
    expect((await machine.trySh('systemctl is-active enxame')).stdout).to.equal('inactive\n');
  });

  const engineAt = (socket: string): Promise<string> =>
    machine.sh(`docker -H unix://${socket} info -f {{.DefaultRuntime}}`);
  const restart = (): Promise<string> =>
    machine.sh('systemctl restart enxame').then(() => machine.until('enxame engine GET /_ping', 120_000));

  it('keeps the docker command when docker.io is installed later', async () => {
    await restart();
    await machine.sh(installDockerIo, 300_000);
    await machine.sh('systemctl enable -q --now docker.socket docker.service');
    expect(await engineAt('/var/run/docker.sock')).to.equal('enxame');
    await restart();
    expect(await engineAt('/var/run/docker.sock')).to.equal('enxame');
    expect(await engineAt('/run/dockerd.sock')).to.equal('runc');
  });

  it('leaves the default socket to dockerd once that has taken it, and answers at its own', async () => {
    await machine.sh(`rm /etc/systemd/system/docker.socket.d/10-enxame.conf
      systemctl daemon-reload && systemctl restart docker.socket docker.service`);
    expect(await machine.sh('enxame status')).to.contain('machine-1');
    await restart();
    expect(await engineAt('/var/run/docker.sock')).to.equal('runc');
    expect(await engineAt('/run/enxame/docker.sock')).to.equal('enxame');
  });

  it('puts its own docker command back when docker.io is removed', async () => {
    await machine.sh('dpkg --remove docker.io');
    expect(await machine.sh('readlink /usr/bin/docker')).to.equal('/usr/lib/enxame/bin/docker');
  });
});
