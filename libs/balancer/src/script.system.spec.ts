import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildIpv6Ruleset, buildRuleset, diffRulesets, readGeneration, removalScript } from './index.js';
import type { BalancerProgram } from './index.js';

const diffPrograms = (previous: BalancerProgram | undefined, next: BalancerProgram): string =>
  diffRulesets(previous && buildRuleset(previous), buildRuleset(next));

const base: BalancerProgram = {
  tag: 'spec',
  generation: 7,
  address: '192.0.2.1',
  linkLocalGateway: '169.254.1.1',
  markBase: 0x0e000000,
  outsideMark: 0x4e000fff,
  dataPathPort: 4789,
  devicePrefix: { overlay: 'xspec-', container: 'e1234-', bridge: 'e1234-b-' },
  bridges: ['br-spec'],
  networks: [{ subnet: '10.0.0.0/16', internal: false }],
  localNetworks: [{ subnet: '172.17.0.0/16', internal: false }],
  peers: [{ address: '192.0.2.2', macAddress: '02:65:6e:78:00:02', mark: 0x0e000002 }],
  virtualAddresses: [
    { serviceId: 'web', networkId: 'front', address: '10.0.0.9', backends: ['10.0.1.5', '10.0.2.5'] },
  ],
  publishedPorts: [
    { protocol: 'tcp', publishedPort: 8080, targetPort: 80, backends: ['10.0.1.5', '10.0.2.5'] },
  ],
  localBackends: ['10.0.1.5'],
};

function withBackends(backends: string[], rest: Partial<BalancerProgram> = {}): BalancerProgram {
  return {
    ...base,
    virtualAddresses: base.virtualAddresses.map((vip) => ({ ...vip, backends })),
    publishedPorts: base.publishedPorts.map((port) => ({ ...port, backends })),
    ...rest,
  };
}

describe('diffRulesets', () => {
  it('returns an empty script if nothing differs, regardless of the order of lists', () => {
    const networks = [{ subnet: '10.1.0.0/16', internal: true }, ...base.networks];
    const one = { ...base, networks };
    expect(diffPrograms(base, structuredClone(base))).to.equal('');
    expect(diffPrograms(one, { ...one, networks: [...networks].reverse() })).to.equal('');
    expect(diffPrograms(base, { ...base, generation: 8 })).to.equal('');
  });

  it("leaves the overlay's port to other programs while the node is in no cluster", () => {
    const guard = `udp dport ${base.dataPathPort} ip saddr != @peers drop`;
    const standalone = { ...base, isStandalone: true };
    expect(diffPrograms(undefined, standalone)).to.not.contain(guard);
    expect(diffPrograms(standalone, base)).to.contain(guard);
  });

  it('has a zone for each of 65,534 nodes, or of 4,094 with a smaller range of marks', () => {
    const zoneOf = (markBase: number, index: number): string => {
      const peer = { address: '192.0.2.3', macAddress: '02:65:6e:78:ff:fe', mark: markBase | index };
      const added = diffPrograms({ ...base, markBase, peers: [] }, { ...base, markBase, peers: [peer] });
      return /peer_zones \{ \S+ : (\d+) \}/.exec(added)?.[1] ?? added;
    };
    expect([zoneOf(0x0e000000, 65_534), zoneOf(0x0e001000, 4_094)]).to.deep.equal(['65534', '4094']);
  });

  it('changes only the chains whose backends changed', () => {
    const next = withBackends(['10.0.2.5', '10.0.3.5'], { generation: 8, localBackends: [] });
    expect(diffPrograms(base, next).split('\n')).to.deep.equal([
      'flush chain ip enxame_spec vip_web_front',
      'add rule ip enxame_spec vip_web_front numgen inc mod 2 == 0 dnat to 10.0.2.5',
      'add rule ip enxame_spec vip_web_front dnat to 10.0.3.5',
      'flush chain ip enxame_spec port_tcp_8080',
      'add rule ip enxame_spec port_tcp_8080 meta l4proto tcp numgen inc mod 2 == 0 dnat to 10.0.2.5:80',
      'add rule ip enxame_spec port_tcp_8080 meta l4proto tcp dnat to 10.0.3.5:80',
      'delete element ip enxame_spec generation { 0x00000000 . 0x00000007 }',
      'delete element ip enxame_spec hairpin { 10.0.1.5 . 10.0.1.5 }',
      'add element ip enxame_spec generation { 0x00000000 . 0x00000008 }',
      '',
    ]);
  });

  it('keeps an address without endpoints reserved, so that connections are refused and not forwarded', () => {
    expect(diffPrograms(base, withBackends([], { localBackends: ['10.0.1.5'] })).split('\n')).to.deep.equal([
      'delete element ip enxame_spec virtual_addresses { 10.0.0.9 : goto vip_web_front }',
      'delete element ip enxame_spec published_ports { tcp . 8080 : goto port_tcp_8080 }',
      'flush chain ip enxame_spec vip_web_front',
      'delete chain ip enxame_spec vip_web_front',
      'flush chain ip enxame_spec port_tcp_8080',
      'delete chain ip enxame_spec port_tcp_8080',
      '',
    ]);
  });

  it('rebuilds the table when the fixed part differs', () => {
    expect(diffPrograms(base, { ...base, address: '192.0.2.3' })).to.match(
      /^add table ip enxame_spec\ndelete table ip enxame_spec\ntable ip enxame_spec \{/,
    );
  });
});

describe('readGeneration', () => {
  const set = (concat: unknown): string =>
    JSON.stringify({ nftables: [{ metainfo: {} }, { set: { name: 'generation', elem: [{ concat }] } }] });
  const cases: [string, string, number | undefined][] = [
    ['a small one', set([0, 7]), 7],
    ['one above 32 bits', set([3, 5]), 3 * 2 ** 32 + 5],
    ['an empty set', JSON.stringify({ nftables: [{ set: { name: 'generation' } }] }), undefined],
    ['no output', '', undefined],
    ['other text', '[1]', undefined],
  ];
  for (const [name, json, expected] of cases) {
    it(name, () => expect(readGeneration(json)).to.equal(expected));
  }
});

describe('the kernel accepts every script', function () {
  this.timeout(20_000);
  const namespace = `enxtest-${process.pid}-nft`;
  const folder = mkdtempSync(join(tmpdir(), 'enxtest-nft-'));
  const file = join(folder, 'script.nft');
  const nft = (...args: string[]): string =>
    execFileSync('ip', ['netns', 'exec', namespace, 'nft', ...args], { encoding: 'utf8', stdio: 'pipe' });
  const run = (script: string): void => {
    writeFileSync(file, script);
    if (script !== '') nft('-f', file);
  };
  const listing = (): string => nft('list', 'ruleset').replaceAll(/^\s*(counter|handle).*$/gm, '');

  before(() => execFileSync('ip', ['netns', 'add', namespace]));
  after(() => {
    execFileSync('ip', ['netns', 'del', namespace]);
    rmSync(folder, { recursive: true });
  });

  /** A seeded random generator, so that the same seed produces the same programs. */
  function walk(seed: number): () => number {
    let state = seed;
    return () => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return state / 2 ** 32;
    };
  }

  function randomProgram(random: () => number, generation: number): BalancerProgram {
    const some = <T>(items: readonly T[]): T[] => items.filter(() => random() < 0.6);
    const backends = (): string[] => some(['10.0.1.5', '10.0.1.6', '10.0.2.5', '10.1.1.5']);
    return {
      ...base,
      generation,
      ...(random() < 0.3 ? { encrypted: { device: 'wspec', vnis: [4096, 4097] } } : {}),
      networks: some(['10.0.0.0/16', '10.1.0.0/16', '10.2.0.0/24']).map((subnet) => ({
        subnet,
        internal: random() < 0.5,
      })),
      localNetworks: some([
        { subnet: '172.17.0.0/16', internal: false },
        { subnet: '172.18.0.0/16', internal: true },
      ]),
      peers: some([2, 3, 4]).map((index) => ({
        address: `192.0.2.${index}`,
        macAddress: `02:65:6e:78:00:0${index}`,
        mark: 0x0e000000 | index,
      })),
      virtualAddresses: some(['web', 'api', 'db']).map((serviceId, index) => ({
        serviceId,
        networkId: 'front',
        address: `10.0.0.${index + 9}`,
        backends: backends(),
      })),
      publishedPorts: some([80, 443, 8080]).map((publishedPort) => ({
        protocol: (['tcp', 'udp', 'sctp'] as const)[Math.floor(random() * 3)] ?? 'tcp',
        publishedPort,
        targetPort: 80,
        backends: backends(),
        ...(random() < 0.5 ? { address: '127.0.0.1' } : {}),
      })),
      localBackends: backends(),
    };
  }

  const chains = (): string[] => [...nft('list', 'chains').matchAll(/chain (\S+)/g)].map(([, name]) => name!);
  /** The script of an agent that has just started. */
  const rewrite = (program: BalancerProgram): string =>
    diffRulesets(undefined, buildRuleset(program), chains());

  it('keeps the table and its hooks, unless they differ', () => {
    const tableHandle = (): string | undefined => /handle (\d+)/.exec(nft('-a', 'list', 'ruleset'))?.[1];
    run(rewrite(base));
    const first = tableHandle();
    run(rewrite({ ...base, address: '192.0.2.3', publishedPorts: [] }));
    expect(tableHandle()).to.equal(first);
    expect(chains()).not.to.include('port_tcp_8080');
    run(rewrite({ ...base, isStandalone: true }));
    expect(tableHandle()).not.to.equal(first);
    expect(chains()).not.to.include('overlay_guard');
  });

  it('incremental scripts and rewrites produce the same rules as rebuilding the table', () => {
    const seed = 20_261_123;
    const random = walk(seed);
    let current = randomProgram(random, 1);
    run(diffPrograms(undefined, current));
    for (let step = 2; step < 25; step++) {
      const next = randomProgram(random, step * 2 ** 30);
      run(step % 3 === 2 ? rewrite(next) : diffPrograms(current, next));
      current = next;
    }
    // `nft list` shows chains and elements in the order of their creation, which has no meaning.
    const sortElements = (part: string): string =>
      part.replace(/elements = \{([^}]*)\}/, (_whole, elements: string) => {
        const list = elements.split(',').map((element) => element.trim());
        return `elements = { ${list.sort().join(', ')} }`;
      });
    const sorted = (text: string): string[] =>
      text
        .split(/\n(?=\t(?:chain|set|map) )/)
        .map((part) => sortElements(part.trim().replace(/\}\n*\}$/, '}')))
        .sort();
    const byDeltas = sorted(listing());
    run(diffPrograms(undefined, current));
    expect(byDeltas, `seed ${seed}`).to.deep.equal(sorted(listing()));
    expect(readGeneration(nft('-j', 'list', 'set', 'ip', 'enxame_spec', 'generation'))).to.equal(
      24 * 2 ** 30,
    );
    run(removalScript('spec'));
    expect(listing().trim()).to.equal('');
    run(removalScript('spec'));
  });

  it('accepts 10,000 published ports with several backends each', () => {
    const port = { protocol: 'tcp', targetPort: 80, backends: ['10.0.1.5', '10.0.2.5'] } as const;
    const publishedPorts = Array.from({ length: 10_000 }, (_, index) => ({
      ...port,
      publishedPort: 20_000 + index,
    }));
    run(diffPrograms(undefined, { ...base, publishedPorts }));
    run(rewrite({ ...base, publishedPorts }));
    expect(nft('list', 'chain', 'ip', 'enxame_spec', 'port_tcp_29999')).to.include('dnat to 10.0.2.5:80');
    run(removalScript('spec'));
  });

  for (const count of [5, 32, 33]) {
    it(`sends connections to ${count} backends in turn`, () => {
      const backends = Array.from({ length: count }, (_, index) => `127.0.1.${index + 1}`);
      const publishedPorts = [{ protocol: 'tcp', publishedPort: 8080, targetPort: 80, backends } as const];
      run(diffPrograms(undefined, { ...base, publishedPorts }));
      execFileSync('ip', ['-n', namespace, 'link', 'set', 'lo', 'up']);
      const client = `
        let left = ${2 * count};
        const next = () => (left-- === 0 ? process.exit() : net.connect(8080, '127.0.0.1'));
        net.createServer(({ localAddress }) => next(fs.writeSync(1, localAddress + ' '))).listen(80, '0.0.0.0', next);`;
      const reached = execFileSync('ip', ['netns', 'exec', namespace, process.execPath, '-e', client], {
        timeout: 15_000,
      });
      expect(reached.toString().trim().split(' ')).to.deep.equal([...backends, ...backends]);
      run(removalScript('spec'));
    });
  }

  it('gives some backends a share of the connections, over IPv4 and IPv6', () => {
    const split = (address: string, backends: string[]) => [
      {
        serviceId: 'web',
        networkId: 'front',
        address,
        backends,
        share: { percent: 10, backends: backends.slice(1) },
      },
    ];
    run(diffPrograms(undefined, { ...base, virtualAddresses: split('10.0.0.9', ['10.0.1.5', '10.0.2.5']) }));
    const ipv6 = {
      ...base,
      containerPrefix: 'e1234-',
      bridgePrefix: 'e1234-b-',
      overlayPrefix: 'v1234-',
      networks: [{ subnet: 'fd00::/64', internal: false }],
      publishedPorts: [],
    };
    const virtualAddresses = split('fd00::9', ['fd00::1', 'fd00::2']);
    run(diffRulesets(undefined, buildIpv6Ruleset({ ...ipv6, virtualAddresses, localBackends: [] })!));
    const rules = (family: string): string => nft('list', 'chain', family, 'enxame_spec', 'vip_web_front');
    expect(rules('ip')).to.match(/random mod 100 < 10 dnat .*\{ 0 : 10.0.2.5 \}\s+dnat to 10.0.1.5/);
    expect(rules('ip6')).to.match(/random mod 100 < 10 dnat .*\{ 0 : fd00::2 \}\s+dnat to fd00::1/);
    run(removalScript('spec') + removalScript('spec', 'ip6'));
  });

  it('sends a published port to the own port of each backend', () => {
    const backends = ['10.0.1.5', '10.0.2.5', '10.0.3.5'];
    const port = { ...base.publishedPorts[0]!, backends, ownPorts: { '10.0.1.5': 81, '10.0.3.5': 82 } };
    const publishedPorts = [{ ...port, share: { percent: 10, backends: backends.slice(2) } }];
    run(diffPrograms(undefined, { ...base, publishedPorts }));
    expect(nft('list', 'chain', 'ip', 'enxame_spec', 'port_tcp_8080')).to.match(
      /0 : 10.0.3.5 \. 82 .* to 10.0.1.5:81\s.* to 10.0.2.5:80\s/s,
    );
    run(removalScript('spec'));
  });

  it('accepts a large program', () => {
    const backends = Array.from({ length: 1000 }, (_, index) => `10.0.${1 + (index >> 8)}.${index & 255}`);
    const virtualAddresses = Array.from({ length: 1000 }, (_, index) => ({
      serviceId: `s${index}`,
      networkId: 'front',
      address: `10.0.200.${index & 255}`.replace('200', String(200 + (index >> 8))),
      backends: index === 0 ? backends : backends.slice(index % 900, (index % 900) + 5),
    }));
    run(diffPrograms(undefined, { ...base, virtualAddresses, localBackends: backends }));
    expect(nft('list', 'chain', 'ip', 'enxame_spec', 'vip_s0_front')).to.include('mod 1000');
    run(removalScript('spec'));
  });
});
