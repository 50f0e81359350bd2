import { expect } from 'chai';
import { EnxameError } from '#libs/model';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { machineNode, type MachineNode } from './machine-node.js';
import { usualAddress, type Machine } from './machine.js';

const header = 'Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n';
const route = (device: string, destination: string, metric: number, mask: string): string =>
  `${device}\t${destination}\t010200C0\t0003\t0\t0\t${metric}\t${mask}\t0\t0\t0   \n`;
const on = (address: string, internal = false) => [{ address, internal, family: 'IPv4' as const }];

describe("the configuration of the machine's node", () => {
  it("uses the address of the default route's interface", () => {
    const interfaces = { lo: on('127.0.0.1', true), wlan0: on('10.0.0.7'), eth0: on('192.0.2.2') };
    const routes = [
      route('eth0', '000200C0', 0, '00FFFFFF'),
      route('wlan0', '00000000', 600, '00000000'),
      route('eth0', '00000000', 100, '00000000'),
    ];
    expect(usualAddress(header + routes.join(''), interfaces)).to.equal('192.0.2.2');
    expect(usualAddress(header, interfaces)).to.equal('10.0.0.7');
    expect(usualAddress(header, { lo: interfaces.lo })).to.equal('127.0.0.1');
  });

  describe('from files', () => {
    let folder: string;
    let file: string;
    let docker: string;
    const machine: Machine = {
      hostname: 'm1',
      address: '192.0.2.2',
      hasDockerd: false,
      addressOf: (device) => (device === 'eth1' ? '10.0.0.9' : undefined),
    };
    beforeEach(() => {
      folder = mkdtempSync(join(tmpdir(), 'enxame-settings-'));
      file = join(folder, 'config.json');
      docker = join(folder, 'daemon.json');
    });
    afterEach(() => rmSync(folder, { recursive: true }));
    const nodeOf = (text: string | Buffer, how: Partial<Machine> = {}): MachineNode => {
      writeFileSync(file, text);
      return machineNode({ file, docker, machine: { ...machine, ...how } });
    };

    it("works with an empty file, and leaves Docker's socket to an installed dockerd", () => {
      const { config, warnings } = nodeOf('');
      expect(warnings).to.deep.equal([]);
      expect(config).to.deep.include({
        nodeName: 'm1',
        address: '192.0.2.2',
        stateDir: '/var/lib/enxame',
        apiSocket: '/run/enxame/docker.sock',
        apiListeners: [{ kind: 'unix', path: '/run/docker.sock' }],
        apiGroup: 'docker',
        membership: { kind: 'none' },
        containerDefaults: {},
      });
      expect(nodeOf('{}', { hasDockerd: true }).config.apiListeners).to.deep.equal([]);
      const installedFirst = nodeOf('{}', { hasDockerd: true, keepsUsualSocket: true }).config;
      expect(installedFirst.apiListeners).to.deep.equal(config.apiListeners);
    });

    it('accepts comments, trailing commas, byte order marks and UTF-16', () => {
      const text = '{\r\n  // for the shop\r\n  "labels": ["disk=ssd",],\r\n  "debug": true,\r\n}\r\n';
      for (const saved of [text, `\ufeff${text}`, Buffer.from(`\ufeff${text}`, 'utf16le')]) {
        expect(nodeOf(saved).config).to.deep.include({ labels: ['disk=ssd'], logLevel: 'debug' });
      }
    });

    const wrong: [string, string][] = [
      ['{\n  "dns": "10.0.0.2"\n}', '2:10: dns must be a list of IP addresses'],
      [
        '{"node-generic-resources": ["gpu=a", "gpu=2"]}',
        '1:28: node-generic-resources must be a list such as',
      ],
      ['{"mtu": "1400"}', '1:9: mtu must be a non-negative integer'],
      ['{"runtimes": {"x": {"path": "/x", "runtimeArgs": ["-v"]}}}', '1:14: runtimes must be'],
      [
        '{"default-address-pools": [{"base": "10.0.0.0/24", "size": 16}]}',
        '1:27: default-address-pools must be',
      ],
      ['{\n  "debug": true\n  "labels": []\n}', '3:3: not JSON: comma expected'],
      ["{'debug': true}", '1:2: not JSON: invalid symbol'],
      ['["debug"]', '1:1: must contain a JSON object'],
      ['{"debug": true,\n "debug": false}', '2:2: debug is already set at '],
      ['{"hosts": ["tcp://0.0.0.0:2375"]}', '1:2: hosts opens tcp://0.0.0.0:2375 without authentication'],
      ['{"seccomp-profile": "/absent"}', 'cannot read /absent'],
    ];
    for (const [text, words] of wrong) {
      it(`names the place of a fault: ${words}`, () => {
        expect(() => nodeOf(text)).to.throw(EnxameError, words);
      });
    }

    it('reports all errors at once', () => {
      expect(() => nodeOf('{"debug": 1,\n"init": 2}')).to.throw(/1:11: debug must.*\n.*2:9: init must/);
    });

    it('warns about each setting that has no effect', () => {
      const { warnings } = nodeOf(
        '{"data_root": "/x", "live-restore": false, "iptables": true, "userland-proxy": false,\n' +
          '"exec-opts": ["native.cgroupdriver=systemd"], "features": {"buildkit": true}}',
      );
      expect(warnings.map((words) => words.slice(file.length + 1))).to.deep.equal([
        '1:2: data_root has no effect in Enxame; did you mean data-root?',
        '1:21: live-restore cannot be turned off',
        '2:1: exec-opts requests the systemd cgroup driver, but Enxame manages cgroups itself',
      ]);
    });

    it('keeps the build cache within the limits of `builder`', () => {
      const limitsOf = (gc: object) => nodeOf(JSON.stringify({ builder: { gc } })).config.buildCache;
      expect(nodeOf('{}').config).to.not.have.property('buildCache');
      expect(limitsOf({ enabled: false, defaultKeepStorage: '1GB' })).to.deep.equal([]);
      expect(limitsOf({ enabled: true })).to.equal(undefined);
      expect(limitsOf({ defaultKeepStorage: '1GB', defaultMinFreeSpace: '2kB' })).to.deep.equal([
        { filters: {}, reservedBytes: 1024 ** 3, freeBytesMin: 2048 },
      ]);
      const policy = [
        { keepStorage: '512MB', filter: ['unused-for=2200h', 'type=exec.cachemount'] },
        { maxUsedSpace: 7, filter: { 'unused-for': { '48h': true } } },
        { all: true, reservedSpace: '1kB' },
      ];
      expect(limitsOf({ policy })).to.deep.equal([
        { filters: { 'unused-for': ['2200h'], type: ['exec.cachemount'] }, reservedBytes: 512 * 1024 ** 2 },
        { filters: { 'unused-for': ['48h'] }, usedBytesMax: 7 },
        { filters: {}, reservedBytes: 1024 },
      ]);
      expect(() => limitsOf({ policy: [{ keepStorage: 'much' }] })).to.throw('builder must be an object');
    });

    it('applies the settings for networks, transfers and the shutdown timeout', () => {
      const pools = '"default-address-pools": [{"base": "10.10.0.0/16", "size": 24}]';
      const limits = '"max-concurrent-downloads": 0, "max-concurrent-uploads": 2, "max-download-attempts": 9';
      const options = '"default-network-opts": {"bridge": {"com.docker.network.driver.mtu": "1300"}}';
      const runtimes =
        '"runtimes": {"fast": {"path": "/opt/crun", "runtimeArgs": []}, "nvidia": {"path": "nvidia"}}';
      const { config, warnings } = nodeOf(
        `{${runtimes}, "bip": "10.9.0.5/24", "mtu": 1400, "icc": false, ${pools}, ${options}, ${limits}, "shutdown-timeout": 60}`,
      );
      expect(warnings).to.deep.equal([]);
      expect(config.network.own).to.deep.equal({
        bridgeAddress: '10.9.0.5/24',
        bridgeMtu: 1400,
        isBridgeClosed: true,
        addressPools: [{ base: '10.10.0.0/16', size: 24 }],
        driverOptions: { bridge: { 'com.docker.network.driver.mtu': '1300' } },
      });
      expect(config.transfers).to.deep.equal({
        downloadsMax: Number.MAX_SAFE_INTEGER,
        uploadsMax: 2,
        attemptsMax: 9,
      });
      expect(config.shutdownTimeoutMs).to.equal(60_000);
      expect(config.runtimes).to.deep.equal({ fast: '/opt/crun', nvidia: 'nvidia' });
      const ipv6 = nodeOf('{"ipv6": true, "fixed-cidr-v6": "fd00:1::/64"}').config.network;
      expect(ipv6.own).to.deep.equal({ bridgeIpv6: { subnet: 'fd00:1::/64' } });
      expect(nodeOf('{"fixed-cidr-v6": "fd00:1::/64"}').config.network, 'without ipv6').to.not.have.property(
        'own',
      );
      expect(nodeOf('{"bridge": "none"}').config.network.own).to.deep.equal({ hasNoBridge: true });
      expect(nodeOf('{"icc": true}').config.network).to.not.have.property('own');
    });

    it('creates an API listener for each entry in hosts', () => {
      const hosts = '"hosts": ["unix:///a.sock", "fd://", "tcp://0.0.0.0", "tcp://[::1]:99"]';
      const tls = {
        certificate: '/c.pem',
        key: '/etc/docker/key.pem',
        clientAuthority: '/etc/docker/ca.pem',
      };
      const { config } = nodeOf(`{${hosts}, "tlsverify": true, "tlscert": "/c.pem"}`);
      expect(config.apiListeners).to.deep.equal([
        { kind: 'unix', path: '/a.sock' },
        { kind: 'unix', path: '/run/docker.sock' },
        { kind: 'tcp', address: '0.0.0.0', port: 2376, tls },
        { kind: 'tcp', address: '::1', port: 99, tls },
      ]);
      const open = nodeOf('{"hosts": ["tcp://0.0.0.0"], "tls": false}').config;
      expect(open.apiListeners).to.deep.equal([{ kind: 'tcp', address: '0.0.0.0', port: 2375 }]);
      expect(open.apiSocket).to.equal('/run/enxame/docker.sock');
    });

    const server = { certificate: '/etc/docker/cert.pem', key: '/etc/docker/key.pem' };
    const mutual = { port: 2376, tls: { ...server, clientAuthority: '/etc/docker/ca.pem' } };
    const asDockerd: [settings: string, listener: object][] = [
      ['"tls": true', mutual],
      ['"tlsverify": true', mutual],
      ['"tls": false, "tlsverify": true', mutual],
      ['"tlsverify": false', { port: 2376, tls: server }],
      ['"tls": true, "tlsverify": false', { port: 2376, tls: server }],
      ['"tls": false, "tlsverify": false', { port: 2376, tls: server }],
      ['"tls": false', { port: 2375 }],
    ];
    for (const [settings, listener] of asDockerd) {
      it(`reads ${settings} as dockerd does`, () => {
        const { config } = nodeOf(`{"hosts": ["tcp://0.0.0.0"], ${settings}}`);
        expect(config.apiListeners).to.deep.equal([{ kind: 'tcp', address: '0.0.0.0', ...listener }]);
      });
    }

    it('does not treat a host name that starts with 127 as loopback', () => {
      expect(() => nodeOf('{"hosts": ["tcp://127.example.com"]}')).to.throw('without authentication');
    });

    it('turns container defaults into HostConfig fields', () => {
      const text = `{"log-opts": {"max-size": "10m"}, "default-shm-size": "128MiB", "no-new-privileges": true,
        "default-ulimits": {"nofile": {"Name": "nofile", "Soft": 1, "Hard": 2}}, "ip": "127.0.0.1",
        "swarm-default-advertise-addr": "eth1", "proxies": {"http-proxy": "http://p:1"}}`;
      const { config } = nodeOf(text);
      expect(config.containerDefaults).to.deep.equal({
        LogConfig: { Type: 'json-file', Config: { 'max-size': '10m' } },
        ShmSize: 128 * 1024 * 1024,
        SecurityOpt: ['no-new-privileges'],
        Ulimits: [{ Name: 'nofile', Soft: 1, Hard: 2 }],
      });
      expect(config).to.deep.include({
        publishAddress: '127.0.0.1',
        address: '10.0.0.9',
        proxies: { httpProxy: 'http://p:1' },
      });
      expect(nodeOf('{"log-driver": "grafana/loki:3"}').config.containerDefaults, 'a plugin').to.deep.equal({
        LogConfig: { Type: 'grafana/loki:3', Config: {} },
      });
    });

    it("takes omitted settings from Docker's daemon.json", () => {
      writeFileSync(
        docker,
        '{"data-root": "/big", "hosts": ["unix:///d.sock"], "dns": ["10.0.0.2"], "debug": true}',
      );
      const alone = nodeOf('{"debug": false}').config;
      expect(alone).to.deep.include({ stateDir: '/big/enxame', logLevel: 'info' });
      expect(alone.apiListeners).to.deep.equal([{ kind: 'unix', path: '/d.sock' }]);
      const beside = nodeOf('{}', { hasDockerd: true }).config;
      expect(beside).to.deep.include({ stateDir: '/var/lib/enxame', apiSocket: '/run/enxame/docker.sock' });
      expect(beside.containerDefaults).to.deep.equal({ Dns: ['10.0.0.2'] });
    });

    it('starts with a warning if daemon.json is unreadable or has an unsupported value', () => {
      writeFileSync(docker, '{"log-driver": "splunk", "debug": true}');
      const { config, warnings } = nodeOf('{}');
      expect(config).to.deep.include({ logLevel: 'debug', containerDefaults: {} });
      expect(warnings).to.have.lengthOf(1);
      expect(warnings[0]).to.match(/daemon\.json:1:16: log-driver must be .*; the setting is ignored$/);
      writeFileSync(docker, '{"debug"');
      expect(nodeOf('{}').warnings).to.deep.equal([
        `${docker}:1:9: not JSON: colon expected (the file is ignored)`,
      ]);
    });
  });
});
