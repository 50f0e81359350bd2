/** `npm run release`, and a server that installs and upgrades with apt from its directory. The steps build on each other. */
import { expect } from 'chai';
import { appendFileSync, cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { relabelPackage } from '../machines/installation.js';
import type { Machine } from '../machines/machine.js';
import { installCommands, makeTestRelease, testRelease } from './release.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as { version: string };
const { directory, key } = testRelease;

describe('a release', function () {
  this.timeout(1_200_000);
  const cluster = MachineCluster.ofThisRun('release');
  const work = mkdtempSync(join(tmpdir(), 'enxame-release-'));
  let machine: Machine;
  let published: string;

  before(() => makeTestRelease());
  after(async () => {
    await cluster.end();
    rmSync(work, { recursive: true, force: true });
  });

  it('has the packages, and checksums that verify as SECURITY.md says', async () => {
    expect(readdirSync(directory)).to.have.members([
      'InRelease',
      'Packages',
      'Packages.gz',
      'enxame.gpg',
      'SHA256SUMS',
      'SHA256SUMS.asc',
      'NOTES.md',
      `enxame_${version}_amd64.deb`,
      `enxame_${version}_amd64.cdx.json`,
      `enxame-${version}-amd64.tar.gz`,
      `enxame-client-${version}.tgz`,
      `haproxy-source_${version}_amd64.tar`,
    ]);
    const { code, stdout, stderr } = await testRelease.sh(
      'cd build/release; grep ^gpgv ../../SECURITY.md | sh',
    );
    expect(code, stderr).to.equal(0);
    expect(stdout.match(/: OK$/gm)).to.have.length(10);
  });

  it('is refused without a clean commit, a matching tag, notes or a key, and the last release stays', async () => {
    const release = `${process.execPath} deploy/package/release.mjs`;
    const signed = `${release} --key ${key}`;
    const refusals = {
      [release]: '--key is missing',
      [`${release} --key nobody`]: 'cannot sign with the key "nobody"',
      [`gpg -q --batch --passphrase '' --quick-generate-key brief ed25519 sign 6m; gpg -a --export brief > build/key; ${release} --public-key build/key`]:
        'in less than a year',
      [`${signed} riscv`]: 'unknown architecture "riscv"',
      [`touch stray; ${signed}`]: '?? stray',
      [`git commit -q --allow-empty -m next; ${signed}`]: `v${version} is the tag of another commit`,
      [`git commit -q --allow-empty -m other; git tag v9.9.9; ${signed}`]: 'the commit is tagged v9.9.9',
      [`sed -i '0,/"version": "/s//&9/' package.json; git commit -qam raise; ${signed}`]: `no notes under "## 9${version}"`,
    };
    for (const [script, message] of Object.entries(refusals)) {
      const { code, stderr } = await testRelease.sh(script);
      await testRelease.sh(`git reset -q --hard v${version}; git clean -qf; git tag -d v9.9.9 || true`);
      expect({ code, isNamed: stderr.includes(message) }, stderr).to.deep.equal({ code: 1, isNamed: true });
    }
    expect(readdirSync(directory)).to.include('InRelease');
  });

  it('installs with the commands of the install page', async () => {
    machine = await cluster.bootWithout();
    published = join(machine.rootPath, 'srv/release');
    cpSync(directory, published, { recursive: true });
    cpSync(join(repository, 'build/demo/enxame-demo-1.tar'), join(machine.rootPath, 'root/demo.tar'));
    // The machine has no internet.
    await machine.sh('rm -f /etc/apt/sources.list');
    const said = await machine.sh(`set -e\n${installCommands('file:///srv/release')}`, 300_000);
    expect(said).to.contain('Self-test passed').and.not.contain('Not tested');
    expect(await machine.sh('enxame --version')).to.equal(version);
    await machine.sh(
      'dpkg -S /usr/share/keyrings/enxame.gpg && cmp /usr/share/keyrings/enxame.gpg /srv/release/enxame.gpg',
    );
    await machine.sh('docker load -i /root/demo.tar && docker run -d --name shop enxame/demo:1');
  });

  it('upgrades with apt, but not from files that were changed after signing', async () => {
    const started = 'docker inspect -f "{{.State.Running}} {{.State.StartedAt}}" shop';
    const before = await machine.sh(started);
    const newer = await relabelPackage(join(directory, `enxame_${version}_amd64.deb`), '99.0.0', work);
    const publish = async (): Promise<void> => {
      cpSync(newer, join(published, 'enxame_99.0.0_amd64.deb'));
      const signing = `${process.execPath} deploy/package/apt-repository.mjs ${published} ${key}`;
      const { code, stderr } = await testRelease.sh(signing);
      expect(code, stderr).to.equal(0);
    };
    const upgrade = () => machine.trySh('apt-get update && apt-get -y upgrade', 300_000);

    await publish();
    await machine.sh("sed -i 's/^Label: .*/Label: Other/' /srv/release/InRelease");
    expect((await upgrade()).stderr).to.contain('BADSIG');
    await publish();
    appendFileSync(join(published, 'enxame_99.0.0_amd64.deb'), 'x');
    expect((await upgrade()).stderr).to.match(/Hash Sum mismatch|unexpected size/);
    expect(await machine.sh('enxame --version')).to.equal(version);

    await publish();
    const { code, stderr } = await upgrade();
    expect(code, stderr).to.equal(0);
    expect(await machine.sh('docker version')).to.contain('99.0.0');
    expect(await machine.sh(started)).to.equal(before);
  });

  it('fails in apt, and says why, if the node does not start again, while its containers go on', async () => {
    const pid = await machine.sh('docker inspect -f {{.State.Pid}} shop');
    // Only the agent finds that these files are missing.
    const tls = { hosts: ['tcp://127.0.0.1:2376'], tls: true, tlscert: '/no/cert', tlskey: '/no/key' };
    machine.write('/etc/enxame/config.json', JSON.stringify(tls));
    const { code, stdout, stderr } = await machine.trySh('apt-get -y install --reinstall enxame', 300_000);
    expect(stdout + stderr).to.match(
      /failed to start\.\s+cannot start the node: .*\/no\/cert[^]*dpkg --configure enxame/,
    );
    expect(code).to.equal(100);
    await machine.sh('rm /etc/enxame/config.json');
    expect(await machine.sh('dpkg --configure enxame', 300_000)).to.contain('Self-test passed');
    expect(await machine.sh('docker inspect -f {{.State.Pid}} shop')).to.equal(pid);
  });

  it('installs from the tarball that another user has unpacked', async () => {
    const said = await machine.sh(
      `set -e; ENXAME_PURGE_DATA=yes apt-get -qy purge enxame; useradd -m ana; cd /home/ana
      su ana -c 'umask 027; tar -xf /srv/release/enxame-${version}-amd64.tar.gz'; enxame-${version}-amd64/install.sh`,
      300_000,
    );
    expect(said).to.contain('Self-test passed');
    expect(await machine.sh("su nobody -s /bin/sh -c 'enxame --version'")).to.equal(version);
    expect(await machine.sh('find /usr /etc -xdev -user ana')).to.equal('');
  });

  describe('with a link at /var/lib/enxame', () => {
    const script = `/home/ana/enxame-${version}-amd64/install.sh`;
    const ways = {
      apt: { install: 'apt-get -qy install enxame', purge: 'ENXAME_PURGE_DATA=yes apt-get -qy purge enxame' },
      'install.sh': { install: script, purge: `${script} --purge` },
    };

    // The machine's /var/lib/enxame is a mount, and becomes its second disk.
    before(() =>
      machine.sh(
        `set -e; ${script} --purge; mkdir /disk; mount --bind /var/lib/enxame /disk; mount --make-private /disk
        umount /var/lib/enxame; rmdir /var/lib/enxame; touch /disk/other`,
        300_000,
      ),
    );

    for (const [name, { install, purge }] of Object.entries(ways)) {
      /** Resolves with the output of the purge. */
      const fillAndPurge = (target: string): Promise<string> =>
        machine.sh(
          `set -e; mkdir -p ${target}; ln -sfn ${target} /var/lib/enxame; ${install} > /dev/null
          docker volume create db; echo rows > ${target}/volumes/db/_data/table; ${purge} 2>&1`,
          600_000,
        );

      it(`is purged by ${name} from a directory of its own`, async () => {
        expect(await fillAndPurge('/disk/enxame')).not.to.contain('is kept');
        expect(await machine.sh('find /disk | sort')).to.equal('/disk\n/disk/enxame\n/disk/other');
      });

      it(`is kept by ${name} in any other directory, which it names`, async () => {
        expect(await fillAndPurge('/disk/data')).to.contain('is a link, so /disk/data is kept');
        expect(await machine.sh('cat /disk/data/volumes/db/_data/table; rm -r /disk/data')).to.equal('rows');
      });
    }
  });

  it('has workflows that pass actionlint', async () => {
    const workflows = readdirSync(join(repository, '.github/workflows'));
    const files = workflows.map((name) => join(repository, '.github/workflows', name));
    const { code, stdout, stderr } = await run(join(repository, 'build/tools/bin/actionlint'), files);
    expect(code, stdout + stderr).to.equal(0);
    const { scripts } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as {
      scripts: object;
    };
    const used = files.flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/npm run ([\w:]+)/g)]);
    expect(scripts).to.include.keys([...new Set(used.map(([, name]) => name))]);
  });
});
