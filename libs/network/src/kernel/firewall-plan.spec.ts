import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import {
  closedPorts,
  devicesWithoutZone,
  foreignBaseChains,
  needsPortMarks,
  planPassage,
  planRemoval,
  tableOf,
  type BaseChain,
  type FirewallTable,
} from './firewall-plan.js';

const folder = fileURLToPath(new URL('../../../../../libs/network/src/kernel/testdata', import.meta.url));
const passage = { tag: 'node', devices: ['eabcd-*', 'br-own'], dnsAddress: '169.254.1.1' };

/** Loads the output of `nft -j` from a machine with that firewall. */
function load(name: string, hook: BaseChain['hook']): [BaseChain, FirewallTable] {
  const listing = readFileSync(`${folder}/firewall-${name}.json`, 'utf8');
  const base = foreignBaseChains(listing).find((chain) => chain.hook === hook);
  if (!base) throw new Error(`no ${hook} chain in ${name}`);
  return [base, tableOf(listing)];
}

const accepted = (path: string): string[] => [
  `add rule ${path} enxame_node_forward iifname "eabcd-*" accept`,
  `add rule ${path} enxame_node_forward oifname "eabcd-*" accept`,
  `add rule ${path} enxame_node_forward iifname "br-own" accept`,
  `add rule ${path} enxame_node_forward oifname "br-own" accept`,
];
const ownChain = (path: string): string[] => [
  `add chain ${path} enxame_node_forward`,
  `flush chain ${path} enxame_node_forward`,
];

describe("rules that let container traffic through the machine's firewall", () => {
  it("comes first in ufw's FORWARD chain", () => {
    expect(planPassage(...load('ufw', 'forward'), passage)).to.deep.equal([
      ...ownChain('ip filter'),
      ...accepted('ip filter'),
      'insert rule ip filter FORWARD jump enxame_node_forward',
    ]);
  });

  it('jumps to DOCKER-USER before it accepts', () => {
    const plan = planPassage(...load('docker', 'forward'), passage);
    expect(plan[2]).to.equal('add rule ip filter enxame_node_forward jump DOCKER-USER');
    expect(plan).to.include.members(accepted('ip filter'));
  });

  it("keeps an nft table's explicit denials in force, and precedes its catch-all rule", () => {
    expect(planPassage(...load('own', 'forward'), passage).at(-1)).to.equal(
      'add rule inet own forward jump enxame_node_forward',
    );
    expect(planPassage(...load('closing', 'forward'), passage).at(-1)).to.equal(
      'insert rule inet closing forward position 3 jump enxame_node_forward',
    );
  });

  it('opens only DNS for traffic to the node itself', () => {
    const rules = planPassage(...load('ufw', 'input'), passage).filter((line) => line.startsWith('add rule'));
    expect(rules).to.have.length(4);
    for (const rule of rules)
      expect(rule).to.match(/ iifname "[^"]+" ip daddr 169\.254\.1\.1 (udp|tcp) dport 653 accept$/);
  });

  it('admits IPv6 clients of published ports by their mark', () => {
    const base: BaseChain = { family: 'ip6', table: 'filter', name: 'INPUT', hook: 'input', policy: 'drop' };
    const own = 'enxame_node_input';
    const accepting = { match: { op: '==', left: { meta: { key: 'mark' } }, right: 0x0de00006 } };
    const empty = { chains: ['INPUT'], rules: [] };
    expect(planPassage(base, empty, passage)).to.deep.equal([
      `add chain ip6 filter ${own}`,
      `flush chain ip6 filter ${own}`,
      `add rule ip6 filter ${own} meta mark 0x0de00006 accept`,
      `insert rule ip6 filter INPUT jump ${own}`,
    ]);
    const standing = {
      chains: ['INPUT', own],
      rules: [
        { chain: 'INPUT', handle: 1, expr: [{ jump: { target: own } }] },
        { chain: own, handle: 2, expr: [accepting, { accept: null }] },
      ],
    };
    expect(planPassage(base, standing, passage)).to.deep.equal([]);
    expect(needsPortMarks(base, empty)).to.equal(true);
    expect(needsPortMarks({ ...base, policy: 'accept' }, empty)).to.equal(false);
    expect(needsPortMarks(...load('ufw', 'input')), 'IPv4').to.equal(false);
  });

  it('needs no change once installed, follows its devices, and is removed completely', () => {
    const [base, table] = load('own', 'forward');
    const own = 'enxame_node_forward';
    const rule = (handle: number, key: string, right: string) => ({
      chain: own,
      handle,
      expr: [{ match: { op: '==', left: { meta: { key } }, right } }, { accept: null }],
    });
    const standing = {
      chains: [...table.chains, own],
      rules: [
        ...table.rules,
        { chain: 'forward', handle: 90, expr: [{ jump: { target: own } }] },
        ...['eabcd-*', 'br-own'].flatMap((name, at) => [
          rule(91 + 2 * at, 'iifname', name),
          rule(92 + 2 * at, 'oifname', name),
        ]),
      ],
    };
    expect(planPassage(base, standing, passage)).to.deep.equal([]);
    const other = planPassage(base, standing, { ...passage, devices: ['eabcd-*', 'br-new'] });
    expect(other).to.include(`add rule inet own ${own} iifname "br-new" accept`);
    expect(other.join()).to.not.include('jump');
    expect(planRemoval(base, standing, 'node')).to.deep.equal([
      'delete rule inet own forward handle 90',
      `flush chain inet own ${own}`,
      `delete chain inet own ${own}`,
    ]);
    expect(planRemoval(base, table, 'node')).to.deep.equal([]);
  });

  it("ignores chains that accept everything, and other nodes' tables", () => {
    const chain = { family: 'ip', table: 'filter', name: 'FORWARD', type: 'filter', hook: 'forward' };
    const listing = JSON.stringify({
      nftables: [{ chain: { ...chain, policy: 'accept' } }, { chain: { ...chain, table: 'enxame_d0n1' } }],
    });
    const found = foreignBaseChains(listing);
    expect(found).to.have.length(1);
    expect(planPassage(found[0]!, { chains: [], rules: [] }, passage)).to.deep.equal([]);
  });

  it("reports the cluster's ports that are blocked", () => {
    const ports = [
      { protocol: 'tcp' as const, port: 2378 },
      { protocol: 'udp' as const, port: 4789 },
    ];
    expect(closedPorts(...load('ufw', 'input'), ports), 'ufw allow for each').to.deep.equal([]);
    const other = { protocol: 'tcp' as const, port: 2400 };
    expect(closedPorts(...load('ufw', 'input'), [other]), 'ufw without a rule for it').to.deep.equal([other]);
    expect(closedPorts(...load('own', 'input'), ports), 'a range of tcp ports').to.deep.equal([ports[1]]);
  });

  it('reports ports that firewalld blocks, even though its zones accept all traffic from containers', () => {
    const firewalld = load('firewalld', 'input');
    const containers = ['eabcd-*', 'xabcd-*'];
    const open = { protocol: 'tcp' as const, port: 2378 };
    const closed = { protocol: 'tcp' as const, port: 8080 };
    expect(closedPorts(...firewalld, [open, closed], containers)).to.deep.equal([closed]);
  });

  it('uses a zone with firewalld', () => {
    const rule = {
      chain: 'filter_FORWARD_ZONES',
      handle: 1,
      expr: [{ match: { op: '==', left: { meta: { key: 'iifname' } }, right: 'eabcd-*' } }],
    };
    expect(devicesWithoutZone({ chains: [], rules: [rule] }, passage)).to.deep.equal(['br-own']);
    expect(devicesWithoutZone({ chains: [], rules: [] }, passage)).to.deep.equal(['eabcd-+', 'br-own']);
  });

  it('replaces a chain with the same number of rules but different content, as restored rules may have', () => {
    const base: BaseChain = { family: 'ip6', table: 'own', name: 'input', hook: 'input', policy: 'drop' };
    const own = 'enxame_node_input';
    const rules = [
      { chain: 'input', handle: 1, expr: [{ jump: { target: own } }] },
      { chain: own, handle: 2, expr: [{ accept: null }] },
    ];
    expect(planPassage(base, { chains: ['input', own], rules }, passage).at(-1)).to.equal(
      `add rule ip6 own ${own} meta mark 0x0de00006 accept`,
    );
  });

  it("precedes a final rule that denies with iptables' REJECT or through another chain", () => {
    const base: BaseChain = {
      family: 'ip',
      table: 'own',
      name: 'forward',
      hook: 'forward',
      policy: 'accept',
    };
    const refusing = { chain: 'log-and-drop', handle: 9, expr: [{ log: null }, { drop: null }] };
    for (const verdict of [
      { xt: { type: 'target', name: 'REJECT' } },
      { jump: { target: 'log-and-drop' } },
    ]) {
      const rules = [{ chain: 'forward', handle: 4, expr: [{ counter: null }, verdict] }, refusing];
      expect(planPassage(base, { chains: [], rules }, passage).at(-1)).to.equal(
        'insert rule ip own forward position 4 jump enxame_node_forward',
      );
    }
  });
});
