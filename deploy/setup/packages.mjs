/** Debian packages that set-up needs, and why. A package whose commands and files exist is left alone. */
export const runtimePackages = [
  { name: 'nftables', commands: ['nft'], why: 'programs the load balancer in the kernel' },
  { name: 'iproute2', commands: ['ip'], why: 'creates the overlay devices, routes and rules of a node' },
  { name: 'conntrack', commands: ['conntrack'], why: 'clears UDP flows to endpoints that are gone' },
  { name: 'gcc', commands: ['cc'], why: 'compiles the container launcher' },
  {
    name: 'libc6-dev',
    commands: [],
    files: ['/usr/include/stdio.h'],
    why: 'the C library the launcher is linked with',
  },
  {
    name: 'linux-libc-dev',
    commands: [],
    files: ['/usr/include/linux/mount.h'],
    why: 'kernel interfaces for the launcher',
  },
  {
    name: 'libisal-dev',
    commands: [],
    files: ['/usr/include/isa-l/igzip_lib.h'],
    why: 'unpacks image layers in gzip, twice as fast as zlib',
  },
  {
    name: 'libzstd-dev',
    commands: [],
    files: ['/usr/include/zstd.h'],
    why: 'unpacks image layers in zstd',
  },
  { name: 'mount', commands: ['mount', 'umount'], why: 'mounts volumes that name a file system' },
  { name: 'make', commands: ['make'], why: 'builds the C programs' },
  {
    name: 'util-linux',
    commands: ['nsenter'],
    why: 'starts the nodes of a local cluster in their namespaces',
  },
];

/** Ubuntu does not install this package by default. */
export const debianKeyring = {
  name: 'debian-archive-keyring',
  commands: [],
  files: ['/usr/share/keyrings/debian-archive-keyring.gpg'],
  why: 'verifies the download of HAProxy',
};

/** For compiling HAProxy. */
export const bundledProgramPackages = [
  { name: 'patch', commands: ['patch'], why: 'applies patches to HAProxy' },
  { name: 'xz-utils', commands: ['xz'], why: "unpacks Debian's patches" },
];

export const condaPackages = [
  { name: 'curl', commands: ['curl'], why: 'downloads restic and Node.js from conda-forge' },
  {
    name: 'ca-certificates',
    commands: [],
    files: ['/etc/ssl/certs/ca-certificates.crt'],
    why: "verifies conda-forge's server",
  },
  { name: 'unzip', commands: ['unzip'], why: "unpacks conda-forge's packages" },
  { name: 'zstd', commands: ['zstd'], why: "unpacks conda-forge's packages" },
];

/** For the arm64 packages. */
export const packagingPackages = [
  {
    name: 'gcc-aarch64-linux-gnu',
    commands: ['aarch64-linux-gnu-gcc'],
    why: 'compiles the C programs for arm64',
  },
  {
    name: 'libc6-dev-arm64-cross',
    commands: [],
    files: ['/usr/aarch64-linux-gnu/lib/libc.a'],
    why: 'the C library for arm64',
  },
];

export const testPackages = [
  {
    name: 'busybox-static',
    commands: ['busybox'],
    // Look for busybox-static itself. Many machines have plain busybox, which needs libraries and fails in an empty
    // root.
    files: ['/var/lib/dpkg/info/busybox-static.list'],
    why: 'the smallest root file system to test containers with',
  },
  {
    name: 'redis-tools',
    commands: ['redis-cli'],
    why: 'Redis and its libraries, for the telemetry tests (no service)',
  },
  {
    name: 'skopeo',
    commands: ['skopeo'],
    why: 'pushes images to a registry as other tools write them',
  },
  {
    name: 'qemu-system-x86',
    commands: ['qemu-system-x86_64'],
    why: 'boots a kernel with only cgroup v2 for the container tests',
  },
  {
    name: 'iptables',
    commands: ['iptables'],
    why: "firewalls in tests' own namespaces, and dockerd's in benches",
  },
  { name: 'e2fsprogs', commands: ['mke2fs'], why: 'creates the disk of the stock server' },
  { name: 'xfsprogs', commands: ['mkfs.xfs'], why: 'tests snapshots with reflinks' },
  { name: 'btrfs-progs', commands: ['mkfs.btrfs'], why: 'tests snapshots with reflinks' },
  { name: 'wireguard-tools', commands: ['wg'], why: 'tests encrypted networks' },
  { name: 'gnupg', commands: ['gpg', 'gpg-agent'], why: 'signs test releases' },
  { name: 'age', commands: ['age', 'age-keygen'], why: 'decrypts secrets for a deployment' },
  { name: 'pass', commands: ['pass'], why: 'keeps secrets for a deployment' },
  { name: 'procps', commands: ['ps'], why: 'lets tests see that nothing is left behind' },
  { name: 'python3', commands: ['python3'], why: 'sets extended attributes, and writes files through mmap' },
  { name: 'libcap2-bin', commands: ['getcap'], why: "reads the capabilities of an image's files" },
  { name: 'bzip2', commands: ['bzip2'], why: 'compresses test archives' },
  { name: 'iputils-ping', commands: ['ping'], why: 'sends large packets through encrypted networks' },
  { name: 'git', commands: ['git'], why: 'build contexts from a repository' },
  { name: 'openssl', commands: ['openssl'], why: 'creates certificates as users do' },
  { name: 'curl', commands: ['curl'], why: 'a plain HTTP client inside test namespaces' },
  { name: 'zsh', commands: ['zsh'], why: 'tests shell completion' },
  { name: 'fish', commands: ['fish'], why: 'tests shell completion' },
  { name: 'openssh-client', commands: ['ssh', 'ssh-keygen'], why: 'logs in to the test machines' },
  { name: 'mmdebstrap', commands: ['mmdebstrap'], why: 'builds the root file system of the test machines' },
];

/** For the slow tests and the benches only, because it is large. */
export const browserPackage = { name: 'chromium', commands: ['chromium'], why: 'tests the dashboard' };

/** Packages that the test machines have in addition to Debian's essential ones. */
export const machinePackages = [
  { name: 'systemd-sysv', why: 'process 1' },
  { name: 'udev', why: 'touches every network device that appears' },
  { name: 'dbus', why: 'what services of the system are asked through' },
  { name: 'kmod', why: 'firewalls ask for kernel modules' },
  { name: 'procps', why: 'ps and sysctl' },
  { name: 'iproute2', why: 'Enxame depends on it' },
  { name: 'nftables', why: 'Enxame depends on it' },
  { name: 'conntrack', why: 'Enxame depends on it' },
  { name: 'wireguard-tools', why: 'Enxame depends on it' },
  { name: 'libisal2', why: 'Enxame depends on it' },
  { name: 'libstdc++6', why: 'Node.js depends on it' },
  { name: 'ca-certificates', why: 'the authorities that machines trust' },
  { name: 'iptables', why: 'rules of both its kinds' },
  { name: 'ufw', why: 'the firewall of most machines' },
  { name: 'dnsmasq-base', why: 'a resolver on 127.0.0.1' },
  { name: 'openssh-server', why: '`enxame up` logs in over ssh' },
  { name: 'sudo', why: 'administrators who are not root' },
  { name: 'curl', why: 'a client' },
  { name: 'iputils-ping', why: 'a client' },
];

const knotPackages = [
  'knot',
  'knot-dnsutils',
  'libknot13',
  'libdnssec9',
  'libzscanner4',
  'liblmdb0',
  'liburcu8',
  'libfstrm0',
  'libprotobuf-c1',
  'libedit2',
  'libbpf1',
  'libxdp1',
  'libelf1',
  'libmnl0',
  'libbsd0',
];

/**
 * Programs that only tests run. They are unpacked into build/tools and never installed as services. `dependencyOf`
 * names a metapackage whose first dependency is unpacked, because the name of the kernel package contains its version.
 */
export const testTools = [
  {
    command: 'docker',
    preferPath: true,
    debianPackages: ['docker-cli', 'docker.io'],
    programs: ['usr/bin/docker'],
  },
  {
    command: 'docker-registry',
    preferPath: true,
    debianPackages: ['docker-registry'],
    programs: ['usr/bin/docker-registry'],
  },
  {
    command: 'redis-server',
    preferPath: true,
    debianPackages: ['redis-server', 'redis-tools'],
    programs: ['usr/bin/redis-server', 'usr/bin/redis-check-rdb'],
  },
  {
    command: 'apparmor_parser',
    // Tests also use the package's /etc/apparmor.d.
    preferPath: false,
    debianPackages: ['apparmor'],
    programs: ['sbin/apparmor_parser', 'usr/sbin/apparmor_parser'],
  },
  {
    command: 'crun',
    preferPath: false,
    ownLibraries: true,
    debianPackages: ['crun', 'libyajl2'],
    programs: ['usr/bin/crun'],
  },
  {
    command: 'runc',
    preferPath: false,
    debianPackages: ['runc'],
    programs: ['usr/sbin/runc'],
  },
  {
    command: 'cfssl',
    preferPath: true,
    ownLibraries: true,
    debianPackages: ['golang-cfssl', 'libsqlite3-0'],
    programs: ['usr/bin/cfssl'],
  },
];

/** Like `testTools`, but only for the slow tests. */
export const slowTestTools = [
  {
    // SeaweedFS, an S3 server to back up to.
    command: 'weed',
    conda: {
      name: 'seaweedfs',
      version: '4.18',
      build: 'hfc2019e_0',
      sha256: '9267bfd6eaa3b3c0fd8278f28cca98b8f63c8593b1ab02b309aad26043445288',
    },
  },
  {
    command: 'sshd',
    preferPath: false,
    ownLibraries: true,
    // Use Debian 12's sshd, which is a single program. Later versions look for their helper programs at fixed paths.
    otherRelease: {
      name: 'bookworm',
      packages: ['openssh-server/bookworm', 'libwrap0/bookworm', 'libnsl2/bookworm'],
    },
    debianPackages: [],
    programs: ['usr/sbin/sshd'],
  },
  {
    // Includes the server, from which e2e/harness/postgres.ts builds an image. Each Debian release has only one of the
    // listed versions of a package.
    command: 'psql',
    preferPath: false,
    ownLibraries: true,
    debianPackages: [
      ...['15', '17'].flatMap((version) => [`postgresql-${version}`, `postgresql-client-${version}`]),
      'libpq5',
      'libreadline8',
      'libreadline8t64',
      'libxml2',
      'libicu72',
      'libicu76',
      'libldap-2.5-0',
      'libldap2',
      'libsasl2-2',
      'libgssapi-krb5-2',
      'libkrb5-3',
      'libk5crypto3',
      'libkrb5support0',
      'libkeyutils1',
    ],
    programs: ['usr/lib/postgresql/15/bin/psql', 'usr/lib/postgresql/17/bin/psql'],
  },
  {
    // e2e/harness/example-images.ts makes an image of it.
    command: 'nginx',
    preferPath: false,
    debianPackages: ['nginx'],
    programs: ['usr/sbin/nginx'],
  },
  {
    command: 'vmlinuz-cloud',
    preferPath: false,
    dependencyOf: 'linux-image-cloud-amd64',
    debianPackages: [],
    programs: ['boot/vmlinuz-*'],
  },
  {
    // An ACME CA for tests. Debian 12's version lacks renewal information (ARI).
    command: 'pebble',
    preferPath: false,
    otherRelease: { name: 'trixie', packages: ['pebble'] },
    debianPackages: [],
    programs: ['usr/bin/pebble'],
  },
  {
    // A name server, and `knsupdate`, for the test of the gateways' failover.
    command: 'knotd',
    preferPath: false,
    ownLibraries: true,
    otherRelease: { name: 'bookworm', packages: knotPackages.map((name) => `${name}/bookworm`) },
    debianPackages: [],
    programs: ['usr/sbin/knotd'],
  },
  { command: 'lego', preferPath: false, debianPackages: ['lego'], programs: ['usr/bin/lego'] },
];

const glewlwydPackages =
  `glewlwyd glewlwyd-common libcbor0.8 libconfig9 libcurl3-gnutls libhoel1.4 libiddawc1.1 libjansson4
  libldap-2.5-0 libmariadb3 libmicrohttpd12 liboath0 liborcania2.3 libpq5 librhonabwy1.1 libsqlite3-0 libulfius2.7 libyder2.0
  libjs-bootstrap4 libjs-jquery libjs-popper.js fonts-fork-awesome`.split(/\s+/);

/** Like `testTools`, but only for the release tests. */
export const releaseTestTools = [
  {
    command: 'postgres',
    // The tests need all files of the server, and this package has some of them.
    beside: {
      name: 'libpq',
      version: '14.5',
      build: 'hb675445_5',
      sha256: 'a9c0c2c3eaf10ee900280352f87981367898f0b793c25c7acde117cf2aab3206',
    },
    conda: {
      name: 'postgresql',
      version: '14.5',
      build: 'h3248436_5',
      sha256: 'ddcce36f7acd4845d828ac60873f8d9f49a9759bbfa37af49945b6f3dea4be6d',
    },
  },
  {
    // An OpenID provider.
    command: 'glewlwyd',
    preferPath: false,
    ownLibraries: true,
    otherRelease: { name: 'bookworm', packages: glewlwydPackages.map((name) => `${name}/bookworm`) },
    debianPackages: [],
    programs: ['usr/bin/glewlwyd'],
  },
  {
    // Checks .github/workflows.
    command: 'actionlint',
    conda: {
      name: 'actionlint',
      version: '1.7.12',
      build: 'h8bc977c_0',
      sha256: '1fff5ee0d83045ef90104ca83f52b4c44feb4ab2036fc7903fe9733f50721209',
    },
  },
  {
    command: 'prometheus',
    preferPath: true,
    debianPackages: ['prometheus'],
    programs: ['usr/bin/prometheus'],
  },
  {
    command: 'podman',
    preferPath: false,
    ownLibraries: true,
    debianPackages: [
      'podman',
      'conmon',
      'libsubid4',
      'libsubid5',
      'libgpgme11',
      'libgpgme11t64',
      'libassuan0',
      'libassuan9',
      'libdevmapper1.02.1',
      'libglib2.0-0',
      'libglib2.0-0t64',
      'golang-github-containers-image',
    ],
    programs: ['usr/bin/podman'],
  },
];

/** The programs that `npm run bench` compares with. They are unpacked with their libraries and never installed. */
export const benchTools = [
  {
    command: 'dockerd',
    preferPath: false,
    // The newest dockerd in Debian. That release's runc needs a newer glibc than Debian 12 has.
    otherRelease: { name: 'forky', packages: ['docker.io', 'containerd'] },
    debianPackages: ['runc'],
    programs: ['usr/sbin/dockerd'],
  },
  {
    command: 'etcd',
    preferPath: false,
    debianPackages: ['etcd-server'],
    programs: ['usr/bin/etcd'],
  },
];

export const benchPackages = [
  { name: 'sqlite3', commands: [], files: ['/usr/bin/sqlite3'], why: 'a database to take snapshots of' },
  { name: 'wrk', commands: ['wrk'], why: 'generates HTTP load' },
  { name: 'nghttp2-client', commands: ['h2load'], why: 'generates HTTP/2 load' },
];
