import { expect } from 'chai';
import fc from 'fast-check';
import type { NodePort } from '../contract.js';
import {
  needsIptablesPortMarks,
  planIptablesPassage,
  planIptablesRemoval,
  type IptablesTable,
} from './iptables-plan.js';
import { deniesByDefault, parseRules, portsClosedByIptables } from './iptables-rules.js';

const passage = { tag: 'node', devices: ['eabcd-*'], dnsAddress: '169.254.1.1' };
const [forward, input] = ['enxame_node_forward', 'enxame_node_input'];
const accepted = [`-A ${forward} -i eabcd-+ -j ACCEPT`, `-A ${forward} -o eabcd-+ -j ACCEPT`];
const reject = '-j REJECT --reject-with icmp-host-prohibited';

function table(rules: readonly string[], family: IptablesTable['family'] = 'ip'): IptablesTable {
  return { family, backend: 'nft', name: 'filter', listing: rules.join('\n') };
}

describe('rules that let container traffic through iptables', () => {
  it('jumps to DOCKER-USER first, needs no change once installed, and is removed completely', () => {
    const rules = ['-P INPUT ACCEPT', '-P FORWARD DROP', '-N DOCKER-USER', '-A DOCKER-USER -j RETURN'];
    const wanted = [`-A ${forward} -j DOCKER-USER`, ...accepted];
    expect(planIptablesPassage(table(rules), passage)).to.deep.equal([
      '*filter',
      `:${forward} - [0:0]`,
      ...wanted,
      `-I FORWARD 1 -j ${forward}`,
      'COMMIT',
    ]);
    const whole = table([...rules, `-N ${forward}`, `-A FORWARD -j ${forward}`, ...wanted]);
    expect(planIptablesPassage(whole, passage)).to.deep.equal([]);
    expect(planIptablesRemoval(whole, 'node')).to.deep.equal([
      '*filter',
      `-D FORWARD -j ${forward}`,
      `-F ${forward}`,
      `-X ${forward}`,
      'COMMIT',
    ]);
  });

  it("opens the gateway's ports in both families", () => {
    for (const family of ['ip', 'ip6'] as const) {
      const script = planIptablesPassage(table(['-P INPUT DROP'], family), {
        ...passage,
        gatewayPorts: [443],
      });
      expect(script).to.include(`-A ${input} -p tcp -m tcp --dport 443 -j ACCEPT`);
    }
  });

  it('moves its jump before a rule that refuses everything', () => {
    const rules = [`-N ${forward}`, `-A FORWARD ${reject}`, `-A FORWARD -j ${forward}`, ...accepted];
    expect(planIptablesPassage(table(rules), passage).slice(-3, -1)).to.deep.equal([
      `-D FORWARD -j ${forward}`,
      `-I FORWARD 1 -j ${forward}`,
    ]);
  });

  it('corrects the rule that iptables 1.8.7 saved without its match', () => {
    const saved = table(
      ['-P INPUT DROP', `-N ${input}`, `-A INPUT -j ${input}`, `-A ${input} -j ACCEPT`],
      'ip6',
    );
    expect(planIptablesPassage(saved, passage)).to.deep.equal([
      '*filter',
      `:${input} - [0:0]`,
      `-A ${input} -m mark --mark 0xde00006 -j ACCEPT`,
      'COMMIT',
    ]);
    expect(needsIptablesPortMarks(saved)).to.equal(true);
  });

  it('lets in what other nodes send through the WireGuard interface', () => {
    const links = { device: 'wnode', port: 4789, tcpPorts: [2377] };
    const plan = planIptablesPassage(table(['-P INPUT DROP', '-P FORWARD DROP']), { ...passage, links });
    expect(plan).to.include.members([
      `-A ${forward} -i wnode -o wnode -j ACCEPT`,
      `-A ${input} -i wnode -p udp -m udp --dport 4789 -j ACCEPT`,
      `-A ${input} -i wnode -p tcp -m tcp --dport 2377 -j ACCEPT`,
    ]);
  });
});

describe('rules of iptables', () => {
  const ports: NodePort[] = [
    { protocol: 'tcp', port: 2377 },
    { protocol: 'udp', port: 4789 },
  ];
  const usual = [
    '-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT',
    '-A INPUT -p icmp -j ACCEPT',
    '-A INPUT -i lo -j ACCEPT',
    '-A INPUT -p udp -m udp --sport 123 -j ACCEPT',
    '-A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT',
  ];
  const last = `-A INPUT ${reject}`;
  const cases: [name: string, rules: string[], denies: boolean, closed: number[]][] = [
    ['no rules', ['-P INPUT ACCEPT'], false, []],
    ['a policy', ['-P INPUT DROP', ...usual], true, [2377, 4789]],
    ['a last REJECT, as on Oracle Cloud', [...usual, last], true, [2377, 4789]],
    ['a port opened too late', [last, '-A INPUT -p tcp -m tcp --dport 2377 -j ACCEPT'], true, [2377, 4789]],
    ['a list of ports', ['-A INPUT -p tcp -m multiport --dports 80,2376:2378 -j ACCEPT', last], true, [4789]],
    ['a trusted subnet', ['-A INPUT -s 10.0.1.0/24 -j ACCEPT', last], true, []],
    ['a comment', ['-A INPUT -m comment --comment "no \\" -j ACCEPT here" -j DROP'], true, [2377, 4789]],
    ['all new connections', ['-A INPUT ! -i lo -m conntrack --ctstate NEW -j DROP'], true, [2377, 4789]],
    [
      'a chain that logs and drops',
      ['-A INPUT -j end', '-A end -j LOG', '-A end -j DROP'],
      true,
      [2377, 4789],
    ],
    [
      'a chain with a way out',
      ['-A INPUT -j a', '-A a -m addrtype --dst-type LOCAL -j RETURN', '-A a -j DROP'],
      false,
      [],
    ],
    ['one refused port', ['-A INPUT -p udp -m udp --dport 4789 -j DROP'], false, [4789]],
    ['a banned address', ['-A INPUT -s 192.0.2.7/32 -j DROP'], false, []],
    ['our own chain', [`-A INPUT -j ${input}`, `-A ${input} -i wnode -j ACCEPT`, last], true, [2377, 4789]],
  ];
  for (const [name, rules, denies, closed] of cases) {
    it(`are understood: ${name}`, () => {
      expect(deniesByDefault(rules, 'INPUT')).to.equal(denies);
      expect(portsClosedByIptables(rules.join('\n'), ports).map(({ port }) => port)).to.deep.equal(closed);
    });
  }

  it('parse the same with any comment', () => {
    const property = fc.property(fc.string(), (comment) => {
      const quoted = `"${comment.replace(/["\\']/g, '\\$&')}"`;
      expect(parseRules([`-A INPUT -p tcp -m comment --comment ${quoted} -j DROP`])).to.deep.equal(
        parseRules(['-A INPUT -p tcp -j DROP']),
      );
    });
    fc.assert(property, { seed: 1 });
  });

  it('are evaluated for arbitrary input, even if chains jump in a cycle', () => {
    const word = fc.constantFrom(
      '-j',
      '-g',
      '!',
      '-m',
      '--comment',
      '"',
      '--dport',
      '1:',
      'INPUT',
      'a',
      'DROP',
    );
    const rule = fc.tuple(fc.constantFrom('INPUT', 'a'), fc.array(word));
    const property = fc.property(fc.array(rule), (rules) => {
      const listing = rules.map(([chain, words]) => `-A ${chain} ${words.join(' ')}`).join('\n');
      expect(ports).to.include.members(portsClosedByIptables(listing, ports));
    });
    fc.assert(property, { seed: 1 });
  });
});
