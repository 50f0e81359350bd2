import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { planGrowth } from './growth-plan.js';
import { factsIn, type MachineFacts } from './machine-facts.js';
import { listFirewalls } from './manual-firewall.js';

/** The facts of a machine whose network namespace has these rules. */
function machineWith(name: string, rules: string): MachineFacts {
  const script = `PATH=$PATH:/usr/sbin:/sbin; set -e; ${rules}
    say() { printf '%s=%s\\n' "$1" "$2"; }
    ${listFirewalls}`;
  const said = execFileSync('unshare', ['--net', 'sh', '-c', script], { encoding: 'utf8' });
  return factsIn(
    name,
    `name=${name}\nkernel=6.1\nlibc=2.36\nsystemd=yes\napt=yes\naddress=10.0.1.1\n${said}`,
  );
}

function problemsOf(...machines: MachineFacts[]): string[] {
  return planGrowth({ machines, version: '0.3.0', packageFor: () => 'enxame.deb' }).problems;
}

describe('enxame up with a firewall that it cannot open', function () {
  this.timeout(60_000);
  const rejecting = 'iptables -A INPUT -p tcp --dport 22 -j ACCEPT; iptables -A INPUT -j REJECT';

  it('names the ports that a final REJECT rule blocks, with the commands that open them', () => {
    expect(problemsOf(machineWith('m1', rejecting), machineWith('m2', 'true'))).to.deep.equal([
      `m1: its iptables rules block 2377/tcp, 2378/tcp, 4789/udp from the other nodes. Run these commands on that machine, and add the same rules to your saved rules (such as /etc/iptables/rules.v4):
    iptables -I INPUT -p tcp --dport 2377 -j ACCEPT
    iptables -I INPUT -p tcp --dport 2378 -j ACCEPT
    iptables -I INPUT -p udp --dport 4789 -j ACCEPT`,
    ]);
  });

  it('continues once those commands have been run, or if there is only one machine', () => {
    const [closed, other] = [machineWith('m1', rejecting), machineWith('m2', 'true')];
    const commands = problemsOf(closed, other)[0]!.split('\n').slice(1);
    expect(problemsOf(machineWith('m1', [rejecting, ...commands].join('\n')), other)).to.deep.equal([]);
    expect(problemsOf(closed)).to.deep.equal([]);
  });

  it('names only those ports blocked by nftables that a worker needs', () => {
    const chain = 'type filter hook input priority 0; policy drop; tcp dport { 22, 2378 } accept;';
    const worker = machineWith('m2', `nft 'table inet filter { chain input { ${chain} }; }'`);
    const [problem] = problemsOf(machineWith('m1', 'true'), worker);
    expect(problem).to.match(/^m2: its nftables rules block 4789\/udp from .*\n +udp dport 4789 accept$/);
  });
});
