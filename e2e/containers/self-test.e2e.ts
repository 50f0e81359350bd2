/** `enxame check` runs a real container on each node, says which step fails and why, and leaves nothing behind. */
import { expect } from 'chai';
import { MachineCluster } from '../machines/cluster.js';

describe('the self-test of nodes', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('selftest');
  const traces = `docker ps -aq; docker images -aq; docker network ls --format {{.Name}} | grep self
    ip -o link show type veth | grep -v ': eth0@'; ls /var/lib/enxame/self-test; ps -eo args | grep '[e]nxame-probe'; true`;

  before(() => cluster.boot(2));
  after(() => cluster.end());

  /** The kernel removes a container's veth pair some time after the container. */
  const expectNoTraces = (number: number): Promise<string> =>
    cluster.machine(number).until(`left=$({ ${traces}; } 2>&1); echo "$left"; [ -z "$left" ]`, 120_000);
  const block = (number: number, hook: string, rule: string): Promise<string> =>
    cluster
      .machine(number)
      .sh(
        `nft 'add table inet mine; add chain inet mine block { type filter hook ${hook} priority -290; }; add rule inet mine block ${rule}'`,
      );
  const unblock = (number: number): Promise<string> =>
    cluster.machine(number).sh('nft delete table inet mine');

  it('passes on a node outside a cluster, also twice at once, and sends nothing to the network', async () => {
    const machine = cluster.machine(1);
    await block(1, 'postrouting', 'oifname eth0 meta l4proto { tcp, udp } counter');
    const output = await machine.sh('enxame check & enxame check; wait $!');
    expect(output.match(/Self-test passed/g)).to.have.length(2);
    expect(await machine.sh('nft list table inet mine')).to.contain('counter packets 0 ');
    await unblock(1);
    await expectNoTraces(1);
  });

  it('names the steps that a firewall breaks, and cleans up after an agent that was killed meanwhile', async () => {
    const machine = cluster.machine(1);
    await block(1, 'prerouting', 'ip saddr 198.18.0.0/15 drop');
    const { code, stdout } = await machine.trySh('enxame installed --self-test');
    expect(code, stdout).to.equal(1);
    expect(stdout).to.contain('Node machine-1 does not forward outgoing traffic of containers: timed out');
    expect(stdout).to.contain('Node machine-1 does not answer on published ports: timed out');
    expect(stdout).to.contain('nft list table inet mine').and.not.contain('DNS');
    await expectNoTraces(1);

    const interrupted = machine.trySh('enxame check');
    await machine.until('ip -o link | grep selftest', 60_000);
    await machine.sh('kill -9 $(systemctl show -P MainPID enxame)');
    expect((await interrupted).code).to.equal(1);
    await expectNoTraces(1);
    await unblock(1);
  });

  it('names the package with the module when the kernel cannot create a VXLAN device', async () => {
    const machine = cluster.machine(1);
    // The machines share the host's kernel, so the wrapper asks it for a device type that no kernel has.
    const wrapper = '[ "$3 $5" != "test vxlan" ] || set -- link add test type absent\nexec /bin/ip "$@"';
    machine.write('/usr/local/sbin/ip', `#!/bin/sh\n${wrapper}\n`, 0o755);
    const { code, stdout } = await machine.trySh('enxame check');
    await machine.sh('rm /usr/local/sbin/ip');
    expect(code, stdout).to.equal(1);
    expect(stdout).to.match(
      /machine-1 cannot create overlay networks: Unknown device type\n.*linux-modules-extra/,
    );
    await expectNoTraces(1);
  });

  it('names rp_filter when something keeps turning it on', async () => {
    const { code, stdout } = await cluster.machine(1).trySh(`
      while sleep 0.02; do for file in /proc/sys/net/ipv4/conf/e????-*/rp_filter; do echo 2 > $file; done; done 2> /dev/null &
      enxame check; code=$?; kill $!; exit $code`);
    expect(code, stdout).to.equal(1);
    expect(stdout).to.match(
      /outgoing traffic of containers: timed out\n +Likely cause: rp_filter must be 0 on e/,
    );
  });

  it('reaches the published port of each node from another, and warns about a firewall between them', async () => {
    await cluster.form();
    const first = cluster.machine(1);
    const output = await first.until('enxame check', 120_000);
    expect(output)
      .to.contain('Self-test passed on 2 of 2 nodes')
      .and.contain('on 2 nodes was reachable from another node');
    await block(2, 'prerouting', 'iifname eth0 tcp flags == syn tcp dport > 10000 drop');
    expect(await first.sh('enxame check')).to.match(
      /on machine-1 cannot reach test port \d+, published on machine-2: timed out/,
    );
    for (const number of [1, 2]) await expectNoTraces(number);
  });
});
