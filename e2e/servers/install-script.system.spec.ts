import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const script = fileURLToPath(new URL('../../../deploy/package/install.sh', import.meta.url));
const needed = ['nft', 'ip', 'conntrack', 'mount', 'setpriv', 'choom', 'ionice'];

/** Runs the script with a PATH that has no program that could change this machine. */
function installWith(programs: readonly string[]): { status: number | null; stderr: string } {
  const PATH = mkdtempSync(join(tmpdir(), 'enxame-install-'));
  try {
    for (const name of ['dirname', 'id']) symlinkSync(`/usr/bin/${name}`, join(PATH, name));
    for (const name of programs) symlinkSync('/bin/true', join(PATH, name));
    return spawnSync('/bin/sh', [script], { env: { PATH }, encoding: 'utf8' });
  } finally {
    rmSync(PATH, { recursive: true });
  }
}

/** A tarball with the real scripts and small files in place of the programs, unpacked by user 4321 under umask 027. */
const unpack = `
mkdir -p /tmp/tree /tmp/home; cd /tmp/tree
mkdir -p usr/bin usr/lib/enxame/bin usr/lib/systemd/system usr/share/doc/enxame usr/share/new/completions etc/new/conf.d
cp /tmp/package/install.sh /tmp/package/removal.sh .; cp /tmp/package/docker-setup usr/lib/enxame/bin
printf '#!/bin/sh\\necho "enxame $*"\\n' > usr/bin/enxame; chmod 755 install.sh usr/bin/enxame usr/lib/enxame/bin/*
touch usr/lib/systemd/system/enxame.service usr/lib/enxame/NOTICES usr/share/new/completions/enxame etc/new/conf.d/enxame.conf
ln -s ../../../lib/enxame/NOTICES usr/share/doc/enxame/NOTICES
tar -cf /tmp/enxame.tar .; chown 4321 /tmp/home; cd /tmp/home; umask 027
setpriv --reuid 4321 --regid 4321 --clear-groups tar -xf /tmp/enxame.tar
show() { stat -c '%n %u:%g %a' "$@"; }
as_other() { setpriv --reuid 4322 --regid 4322 --clear-groups sh -c "$1" 2>&1 || true; }
`;

/**
 * Runs a script as root in a throwaway copy of this machine: an overlay in a private mount namespace, whose changes go to
 * memory. It has an empty /run and /var/lib/enxame, so install.sh finds no systemd and no node.
 */
function inCopyOfMachine(commands: string): string[] {
  const place = mkdtempSync(join(tmpdir(), 'enxame-install-'));
  const enter = `umask 022; mount -t tmpfs none "$0"; cd "$0"; mkdir upper work root
    mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
    for empty in tmp run dev var/lib/enxame; do mkdir -p root/$empty; mount -t tmpfs none root/$empty; done
    mknod -m 666 root/dev/null c 1 3; cp -r "$1" root/tmp/package
    exec chroot root sh -ec "$2"`;
  try {
    const args = ['--mount', '--propagation', 'private', 'sh', '-ec', enter, place, dirname(script)];
    const { status, stdout, stderr } = spawnSync('unshare', [...args, unpack + commands], {
      encoding: 'utf8',
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    });
    expect(status, stderr).to.equal(0);
    return stdout.trim().split('\n');
  } finally {
    rmdirSync(place);
  }
}

describe('install.sh', function () {
  this.timeout(60_000);

  it("leaves the system's directories as they are, whoever unpacked it", () => {
    const lines = inCopyOfMachine(`chmod 555 /usr/bin; ./install.sh > /dev/null 2> /tmp/errors
      show /usr /usr/bin /usr/lib /usr/share; as_other 'enxame runs'; grep -c repair /tmp/errors || true`);
    expect(lines).to.deep.equal([
      '/usr 0:0 755',
      '/usr/bin 0:0 555',
      '/usr/lib 0:0 755',
      '/usr/share 0:0 755',
      'enxame runs',
      '0',
    ]);
  });

  it('installs files that belong to root and that everyone can read, and removes them again', () => {
    const lines = inCopyOfMachine(`./install.sh > /dev/null; ./install.sh > /dev/null
      show /usr/share/new /usr/lib/enxame /usr/lib/enxame/bin/docker-setup /usr/lib/systemd/system/enxame.service
      show /etc/new/conf.d/enxame.conf /usr/share/doc/enxame/NOTICES; readlink -f /usr/share/doc/enxame/NOTICES
      ./install.sh --remove; for path in $(find usr etc -name '*enxame*'); do [ ! -e "/$path" ] || echo "left $path"; done`);
    expect(lines).to.deep.equal([
      '/usr/share/new 0:0 755',
      '/usr/lib/enxame 0:0 755',
      '/usr/lib/enxame/bin/docker-setup 0:0 755',
      '/usr/lib/systemd/system/enxame.service 0:0 644',
      '/etc/new/conf.d/enxame.conf 0:0 644',
      '/usr/share/doc/enxame/NOTICES 0:0 777',
      '/usr/lib/enxame/NOTICES',
      'enxame sweep',
    ]);
  });

  /** Copies the unpacked files with their owner, including a file that the tarball does not have. */
  const damage = `touch usr/lib/enxame/old; chown 4321 usr/lib/enxame/old
    cp -a --remove-destination usr /; rm usr/lib/enxame/old`;
  const notRoots = `find /usr/lib/enxame /usr/share/doc/enxame $(find usr | sed 's,^,/,') -maxdepth 1 -uid 4321`;

  it('reports directories with the wrong owner, and the command that it suggests repairs them', () => {
    const lines = inCopyOfMachine(`${damage}; show /usr
      ./install.sh 2>&1 | sed -n 's/.*To fix it, run: sudo //p' | sh > /dev/null
      show /usr /usr/bin /usr/lib/systemd/system; as_other 'enxame runs'; ${notRoots}`);
    expect(lines).to.deep.equal([
      '/usr 4321:4321 750',
      '/usr 0:0 755',
      '/usr/bin 0:0 755',
      '/usr/lib/systemd/system 0:0 755',
      'enxame runs',
    ]);
  });

  it('repairs an installation without upgrading it', () => {
    const lines = inCopyOfMachine(`${damage}; echo 'echo new' >> usr/bin/enxame
      ./install.sh --repair > /dev/null; as_other 'enxame runs'; ${notRoots}`);
    expect(lines).to.deep.equal(['enxame runs']);
  });

  describe("and the package's scripts", () => {
    const data = `mkdir -p /var/lib/enxame /etc/enxame /proc/net /proc/self /proc/7; touch /var/lib/enxame/data
      try() { "$@" > /dev/null 2> /tmp/errors && printf 'succeeds' || printf 'fails'; echo " $(ls /var/lib/enxame/data 2> /dev/null)."; }`;
    // The copy's /proc is a plain directory.
    const obstacles = {
      'the agent runs': `echo '0: 2 0 10000 1 01 9 /run/enxame/docker.sock.enxame' > /proc/net/unix`,
      'a container runs': `echo '0::/enxame/node/4f3a' > /proc/7/cgroup`,
      'a volume is mounted': `echo 'nas:/ /var/lib/enxame/volumes/a/_data nfs rw 0 0' > /proc/self/mounts`,
    };
    for (const [name, obstacle] of Object.entries(obstacles)) {
      it(`delete no data while ${name}`, () => {
        for (const purge of [
          'env ENXAME_PURGE_DATA=yes sh /tmp/package/debian/postrm purge',
          './install.sh --purge',
        ]) {
          const lines = inCopyOfMachine(`${data}; ${obstacle}; try ${purge}
            rm -f /proc/net/unix /proc/7/cgroup /proc/self/mounts; try ${purge}`);
          expect(lines, purge).to.deep.equal(['fails /var/lib/enxame/data.', 'succeeds .']);
        }
      });
    }

    it('keep the package if the node cannot be stopped', () => {
      const remove = 'try sh /tmp/package/debian/prerm remove';
      const lines = inCopyOfMachine(`${data}; ./install.sh > /dev/null; echo 'exit 1' >> /usr/bin/enxame
        ${obstacles['the agent runs']}; ${remove}; rm /proc/net/unix; ${remove}`);
      expect(lines).to.deep.equal(['fails /var/lib/enxame/data.', 'succeeds /var/lib/enxame/data.']);
    });

    it("follow a link to a directory of Enxame's own, and name any other", () => {
      for (const purge of [
        'env ENXAME_PURGE_DATA=yes sh /tmp/package/debian/postrm purge',
        './install.sh --purge',
      ]) {
        // The copy's /var/lib/enxame is a mount point, so the link needs another /var/lib.
        const lines = inCopyOfMachine(`mkdir -p /tmp/var/lib; mount --bind /tmp/var /var
          ln -s /disk/enxame /var/lib/enxame; mkdir -p /disk/enxame; ${data}; touch /disk/other
          echo 'nas:/ /disk/enxame/volumes/a/_data nfs rw 0 0' > /proc/self/mounts; try ${purge}
          rm /proc/self/mounts; try ${purge}; ls /disk
          ln -sfn /disk /var/lib/enxame; touch /disk/data; try ${purge}; cut -d, -f2 /tmp/errors | grep kept`);
        expect(lines, purge).to.deep.equal([
          'fails /var/lib/enxame/data.',
          'succeeds .',
          'enxame',
          'other',
          'succeeds /var/lib/enxame/data.',
          ' so /disk is kept',
        ]);
      }
    });

    it('keep and name local clusters, and what a link in the directory leads to', () => {
      const lines = inCopyOfMachine(`${data}; cd /var/lib/enxame; mkdir dev .index .other /disk
        touch dev/cluster.json /disk/rows; ln -s /disk volumes
        purge() { env ENXAME_PURGE_DATA=yes sh /tmp/package/debian/postrm purge 2>&1 | grep kept || true; echo $(ls -A . /disk); }
        purge; rm -r dev; purge`);
      expect(lines).to.deep.equal([
        'enxame: the local cluster in /var/lib/enxame/dev is kept, with its volumes. Delete it yourself.',
        'enxame: /var/lib/enxame/volumes was a link, so /disk is kept, with its data. Delete it yourself.',
        '.: .index dev /disk: rows',
        '.: /disk: rows',
      ]);
    });

    it('keep the volumes in a plain purge, and say how to delete them', () => {
      const lines = inCopyOfMachine(`mkdir -p /var/lib/enxame/volumes /etc/enxame
        sh /tmp/package/debian/postrm purge 2>&1 | grep -o 'run: .*'; ls /var/lib/enxame; ls /etc | grep enxame || true`);
      expect(lines).to.deep.equal(['run: find /var/lib/enxame/ -xdev -mindepth 1 -delete', 'volumes']);
    });

    it('name a data-root that a purge keeps', () => {
      const lines = inCopyOfMachine(`${data}; echo '{"data-root": "/data"}' > /etc/enxame/config.json
        env ENXAME_PURGE_DATA=yes sh /tmp/package/debian/postrm purge 2>&1`);
      expect(lines.join()).to.contain('"data-root": "/data" is kept');
    });
  });

  it('names a missing program before it changes anything', () => {
    for (const missing of needed) {
      const { status, stderr } = installWith(needed.filter((name) => name !== missing));
      expect(stderr).to.match(new RegExp(`^${missing} is not installed\\. .*\\n$`));
      expect(status).to.equal(1);
    }
  });

  it('proceeds to its first change when no program is missing', () => {
    expect(installWith(needed).stderr).to.match(/groupadd: .*not found\n$/);
  });
});
