#!/usr/bin/env node
/**
 * `node deploy/setup/stock-server-disk.mjs KIND`: makes the disk of a Debian server as a provider delivers it, for
 * e2e/stock-server. Nothing on it is prepared for Enxame. Prints the cached directory that contains it.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { run as runCommand } from '../package/run.mjs';
import { cachedDirectory } from './cache.mjs';
import { aptOptionsOf, downloadFromMirror } from './other-release.mjs';

const key = '/usr/share/keyrings/debian-archive-keyring.gpg';
const repository = '/srv/packages';

/** Installed on top of Debian's packages of priority "important". */
const serverPackages = [
  'linux-image-cloud-amd64',
  'systemd-sysv',
  'udev',
  'dbus',
  'apparmor',
  'openssh-server',
  'sudo',
  'curl',
  'ca-certificates',
  'zstd',
  // Installed but not enabled, as on Ubuntu. Installing it in the emulator takes minutes.
  'ufw',
];

/**
 * The server has no internet, so apt finds these in a repository on the disk. libc6 is included so that it can be
 * reinstalled.
 */
const availablePackages = ['nftables', 'conntrack', 'wireguard-tools', 'libc6'];

/** Debian 12 is configured as by Debian's installer; Debian 13 like the cloud images of Debian and Ubuntu. */
const debian = {
  12: {
    codename: 'bookworm',
    installed: serverPackages,
    services: [],
    files: {
      '/etc/network/interfaces':
        'auto lo eth0\niface lo inet loopback\niface eth0 inet static\n  address 10.77.1.11/24\n  gateway 10.77.1.1\n',
      '/etc/resolv.conf': 'nameserver 10.77.1.1\n',
    },
  },
  13: {
    codename: 'trixie',
    installed: [...serverPackages, 'linux-sysctl-defaults', 'systemd-resolved'],
    services: ['systemd-networkd'],
    files: {
      '/etc/systemd/network/10-eth0.network':
        '[Match]\nName=eth0\n[Network]\nAddress=10.77.1.11/24\nGateway=10.77.1.1\nDNS=10.77.1.1\n',
    },
  },
};

/**
 * @typedef {object} Server
 * @property {string} codename
 * @property {string[]} installed
 * @property {string[]} services
 * @property {Record<string, string>} files
 * @property {boolean} [security] With the release's security updates.
 * @property {string[]} [fromBookworm] Installed from Debian 12.
 * @property {string} [script] Runs in the finished root.
 */

/** @type {Record<string, Server>} */
const servers = {
  ...debian,
  // Debian 13 with the differing settings of Ubuntu 24.04, Ubuntu 26.04 and providers' images, all combined.
  'ubuntu-like': {
    ...debian[13],
    installed: [...debian[13].installed, 'needrestart', 'binutils', 'sudo-rs', 'rust-coreutils'],
    // Get the updated kernel: those before September 2026 do not stack AppArmor's labels at exec, and 26.04's does.
    security: true,
    // Version 3.6, as in 24.04. Later ones ignore programs that run from memory.
    fromBookworm: ['needrestart'],
    files: {
      ...debian[13].files,
      '/etc/sysctl.d/10-ubuntu.conf': `kernel.apparmor_restrict_unprivileged_unconfined = 1
kernel.yama.ptrace_scope = 1
kernel.kptr_restrict = 1
net.ipv4.conf.all.rp_filter = 2
`,
      '/etc/needrestart/conf.d/ubuntu.conf': "$nrconf{restart} = 'a';\n",
      '/etc/apt/apt.conf.d/10provider': 'APT::Install-Recommends "false";\n',
      '/etc/sudoers.d/ubuntu': 'ubuntu ALL=(ALL) NOPASSWD:ALL\n',
      '/etc/fstab': '/dev/vda / ext4 defaults 0 1\ntmpfs /tmp tmpfs noexec,nosuid,nodev 0 0\n',
    },
    script: `useradd -m -p '*' -s /bin/bash ubuntu; cp -r /root/.ssh /home/ubuntu; chown -R ubuntu: /home/ubuntu
      chmod u+s /usr/lib/cargo/bin/sudo; ln -s /usr/lib/cargo/bin/sudo /usr/local/bin
      for tool in /usr/lib/cargo/bin/coreutils/*; do
        if dpkg -L coreutils | grep -qxF "/usr/bin/\${tool##*/}"; then /bin/ln -s "$tool" /usr/local/bin; fi
      done`,
  },
  // Debian 13 with what RHEL, Alma and Rocky have by default. The SELinux policy is Debian's, not Red Hat's.
  'rhel-like': {
    ...debian[13],
    installed: [
      ...debian[13].installed.filter((name) => name !== 'ufw'),
      'selinux-policy-default',
      'policycoreutils',
      'firewalld',
      'xfsprogs',
      'conntrack',
      'wireguard-tools',
    ],
    files: {
      ...debian[13].files,
      '/etc/selinux/config': 'SELINUX=enforcing\nSELINUXTYPE=default\n',
      // Debian's policy lets nobody talk to firewalld, not even its own service unit.
      '/root/firewalld-bus.cil':
        '(allow firewalld_t domain (dbus (send_msg)))\n(allow domain firewalld_t (dbus (send_msg)))\n',
      '/etc/sysctl.d/50-rhel.conf': 'net.ipv4.conf.*.rp_filter = 1\n',
      '/etc/fstab': '/dev/vda / ext4 defaults 0 1\n/dev/vdb /var/lib/enxame xfs defaults 0 0\n',
    },
    script: `useradd -m -s /bin/bash alma; mkdir /var/lib/enxame; semodule -n -i /root/firewalld-bus.cil
      setsebool -N -P allow_execmem on
      rm -f /.autorelabel; setfiles -F /etc/selinux/default/contexts/files/file_contexts /`,
  },
};

const commonFiles = {
  '/etc/hostname': 'stock\n',
  '/etc/hosts': '127.0.0.1 localhost stock\n',
  // As after a first boot: systemd need not rebuild its caches.
  '/etc/.updated': '',
  '/var/.updated': '',
  '/etc/fstab': '/dev/vda / ext4 defaults 0 1\n',
  '/etc/apt/sources.list': `deb [trusted=yes] file:${repository} ./\n`,
};

/** @param {string} command @param {string[]} args */
function run(command, ...args) {
  runCommand(command, args, { env: { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` } });
}

/** @param {string} file @param {string} content */
function write(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  rmSync(file, { force: true });
  writeFileSync(file, content);
}

/** @param {string} folder */
function indexPackages(folder) {
  const entries = readdirSync(folder).map((name) => {
    const content = readFileSync(join(folder, name));
    const control = execFileSync('dpkg-deb', ['--field', join(folder, name)], { encoding: 'utf8' });
    const hash = createHash('sha256').update(content).digest('hex');
    return `${control}Filename: ./${name}\nSize: ${content.length}\nSHA256: ${hash}\n`;
  });
  write(join(folder, 'Packages'), entries.join('\n'));
}

/**
 * @param {Server} server
 * @param {string} folder Gets `disk`, `kernel`, `initrd` and root's ssh `key`.
 */
function makeDisk({ codename, installed, services, files, ...more }, folder) {
  const { security = false, fromBookworm = [], script = '' } = more;
  const root = join(folder, 'root');
  const apt = join(folder, 'apt');
  run(
    // mmdebstrap mounts /proc and /sys in the directory; a private namespace keeps them from outliving it.
    'unshare',
    '--mount',
    '--propagation',
    'private',
    'mmdebstrap',
    '--mode=root',
    '--variant=important',
    `--include=${installed.join(',')}`,
    '--dpkgopt=force-unsafe-io',
    ...services.map((name) => `--customize-hook=chroot "$1" systemctl enable ${name}`),
    codename,
    root,
    `deb [signed-by=${key}] http://deb.debian.org/debian ${codename} main`,
    ...(security
      ? [`deb [signed-by=${key}] http://deb.debian.org/debian-security ${codename}-security main`]
      : []),
  );

  const options = [
    ...aptOptionsOf(codename, 'deb', apt, { security }),
    '-o',
    `Dir::State::status=${root}/var/lib/dpkg/status`,
  ];
  run('apt-get', ...options, 'update', '-q');
  run(
    'apt-get',
    ...options,
    'install',
    '-qy',
    '--download-only',
    '--reinstall',
    '--no-install-recommends',
    ...availablePackages,
  );
  mkdirSync(join(root, repository), { recursive: true });
  const archives = join(apt, 'cache/archives');
  for (const name of readdirSync(archives).filter((each) => each.endsWith('.deb')))
    renameSync(join(archives, name), join(root, repository, name.replaceAll('%', '_')));
  indexPackages(join(root, repository));

  if (fromBookworm.length > 0) {
    const older = join(root, 'opt/bookworm');
    const bookworm = aptOptionsOf('bookworm', 'deb', join(apt, 'bookworm'));
    mkdirSync(older);
    downloadFromMirror(bookworm, ['download', ...fromBookworm], older);
    run('chroot', root, 'sh', '-c', 'dpkg -i /opt/bookworm/*.deb');
  }

  run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key'));
  write(join(root, 'root/.ssh/authorized_keys'), readFileSync(join(folder, 'key.pub'), 'utf8'));
  for (const [path, content] of Object.entries({ ...commonFiles, ...files }))
    write(join(root, path), content);
  run('chroot', root, 'apt-get', 'update', '-q');
  run('chroot', root, 'sh', '-ec', script);

  for (const name of readdirSync(join(root, 'boot'))) {
    if (name.startsWith('vmlinuz-')) copyFileSync(join(root, 'boot', name), join(folder, 'kernel'));
    if (name.startsWith('initrd.img-')) copyFileSync(join(root, 'boot', name), join(folder, 'initrd'));
  }
  run('mke2fs', '-q', '-t', 'ext4', '-E', 'lazy_itable_init=0', '-d', root, join(folder, 'disk'), '4G');
  for (const path of [root, apt]) rmSync(path, { recursive: true });
}

const [kind = ''] = process.argv.slice(2);
const server = servers[kind];
if (server === undefined) {
  console.error(`usage: stock-server-disk.mjs ${Object.keys(servers).join('|')}`);
  process.exitCode = 2;
} else {
  const recipe = [server, commonFiles, availablePackages, String(makeDisk), String(indexPackages)];
  console.log(cachedDirectory(`stock-server-${kind}`, recipe, (folder) => makeDisk(server, folder)));
}
