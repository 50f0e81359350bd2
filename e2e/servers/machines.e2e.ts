/**
 * Tests Enxame on realistic machines: systemd and udevd, a firewall that denies incoming and routed traffic, addresses
 * in 10.0.1.0/24, and an external client. The first machine also runs systemd-networkd, the second dockerd, and the
 * third a local resolver. Each test is named after the behaviour that it protects.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { demoImages, eventually } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';
import { MachineCluster } from '../machines/cluster.js';
import { gatewayAddress } from '../machines/network-segment.js';
import { dockerd, networkd, resolver } from '../machines/other-programs.js';
import { testShutdown } from './shutdown.js';

describe('realistic machines', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('e2e');
  const numbers = [1, 2, 3];

  before(async () => {
    const [first] = numbers.map((number) => cluster.machine(number).address);
    await cluster.boot(3, { 1: networkd(first ?? '', gatewayAddress), 2: dockerd, 3: resolver });
    await cluster.form();
    await cluster.load(readFileSync(join(demoImages, 'enxame-demo-1.tar')));
    await cluster.load(await busyboxArchive());
  });
  after(() => cluster.end());

  const ready = (machine: number): Promise<string> => {
    const nodes = 'docker node ls --format "{{.Hostname}} {{.Status}}" | sort | paste -sd,';
    const all = numbers.map((number) => `machine-${number} Ready`).join();
    return cluster.machine(machine).until(`test "$(${nodes})" = "${all}" || { ${nodes}; false; }`, 90_000);
  };

  const answer = (url: string, version: string, ...options: string[]): Promise<unknown> =>
    eventually(`version ${version} from outside at ${url}`, 60_000, async () => {
      const { code, stdout, stderr } = await cluster.segment.fromClient(
        'curl',
        '-gsS',
        '-m',
        '2',
        ...options,
        url,
      );
      if (code !== 0) throw new Error(stderr);
      return stdout.includes(`"version":"${version}"`) || Promise.reject(new Error(stdout));
    });

  const answers = async (version = '2'): Promise<void> => {
    for (const number of numbers)
      await answer(`http://${cluster.machine(number).address}:8080/json`, version);
  };

  /** Checks everything that must still work after any disruption of the machines. */
  const allIsThere = async (): Promise<void> => {
    await Promise.all(numbers.map(ready));
    await answers();
    await answer(`http://${cluster.machine(2).address}:9000/json`, '1');
    const ask = `docker run --rm --network front ${busyboxImage} nslookup -type=a nas.lan`;
    expect(await cluster.machine(3).until(ask, 60_000)).to.include('10.0.0.2');
  };

  it("serves an external client through every machine's firewall, while the service is scaled and updated", async () => {
    const first = cluster.machine(1);
    await first.sh(`docker network create -d overlay --attachable front`);
    await first.sh(
      'docker service create -d --name web --network front --replicas 3 -p 8080:8080 enxame/demo:1',
    );
    await answers('1');
    first.write('/root/demo-2.tar', readFileSync(join(demoImages, 'enxame-demo-2.tar')));
    await first.sh('docker load -q -i /root/demo-2.tar');
    const load = cluster.segment.askAll('http://10.0.1.1[1-3]:8080/json');
    await first.sh('docker service scale -d web=10');
    await first.sh('docker service update -d --update-parallelism 4 --image enxame/demo:2 web');
    await first.until('docker service inspect web -f "{{.UpdateStatus.State}}" | grep completed', 300_000);
    const { sent, failures } = await load.stop();
    expect(failures).to.deep.equal([]);
    expect(sent).to.be.greaterThan(100);
    await answers('2');
  });

  it('lets containers find and reach each other across machines whose firewalls deny everything', async () => {
    for (const number of numbers) {
      const ask = `docker run --rm --network front ${busyboxImage} timeout 10 wget -q -O - http://web:8080/json`;
      expect(await cluster.machine(number).sh(ask)).to.include('"version":"2"');
    }
  });

  it('coexists with a dockerd that keeps its socket, and uses a resolver on 127.0.0.1', async () => {
    const second = cluster.machine(2);
    expect(await second.sh('docker --context default ps --format {{.Names}}')).to.equal('old');
    expect(await second.sh('docker info -f {{.DefaultRuntime}}')).to.equal('enxame');
    expect(
      await cluster.machine(3).sh(`docker run --rm ${busyboxImage} nslookup -type=a nas.lan`),
    ).to.include('10.0.0.2');
    await allIsThere();
  });

  it('answers IPv6 clients of published ports behind rules that deny them', async () => {
    const local = await cluster.machine(2).sh('ip -6 -o addr show dev eth0 scope link');
    const [address] = /fe80[^/]*/.exec(local) ?? [];
    await answer(`http://[${address}%25eth0]:8080/json`, '2');
  });

  it('serves HTTPS through the firewall in both families, and keeps its gateway when the agent restarts', async () => {
    await cluster.machine(1).sh('docker service update -d --label-add enxame.http=web.internal web');
    const second = cluster.machine(2);
    const [linkLocal] = /fe80[^/]*/.exec(await second.sh('ip -6 -o addr show dev eth0 scope link')) ?? [];
    const askGateway = (address: string): Promise<unknown> =>
      answer(`https://${address}/json`, '2', '-k', '-H', 'Host: web.internal');
    for (const number of numbers) await askGateway(cluster.machine(number).address);
    await askGateway(`[${linkLocal}%25eth0]`);
    const master = 'cat /run/enxame/*/gateway/master.pid';
    const before = await second.sh(master);
    await second.sh('systemctl stop enxame');
    await askGateway(second.address);
    await second.sh('systemctl start enxame');
    await ready(2);
    await askGateway(second.address);
    expect(await second.sh(master)).to.equal(before);
  });

  it('keeps the network working for forty containers that start sending at once', async () => {
    // The second ping detects anything that udevd has changed since the first.
    const talk = `ping -c 1 -W 5 ${gatewayAddress} && sleep 2 && ping -c 1 -W 5 ${gatewayAddress}`;
    const container = JSON.stringify({ Image: busyboxImage, Cmd: ['sh', '-c', talk] });
    // Use curl, because 40 docker commands would cost more than their containers.
    const results = await cluster.machine(1).sh(`
      post() { curl -sS --unix-socket /run/docker.sock -H 'Content-Type: application/json' "http://node/containers/$@"; }
      names=$(seq -f talk%.0f 40)
      for name in $names; do post "create?name=$name" -d '${container}' >/dev/null; done
      for name in $names; do post "$name/start" -X POST & done; wait
      docker wait $names | sort | uniq -c; docker rm $names >/dev/null`);
    expect(results.trim()).to.equal('40 0');
  });

  it('keeps systemd-networkd from managing container interfaces', async () => {
    const first = cluster.machine(1);
    await first.sh(`docker run -d --name still ${busyboxImage} sleep 600`);
    // Wait until networkd has decided whether to manage each interface.
    const setUp = 'networkctl --no-legend | grep -oE " e....-.*" | awk "{print \\$NF}" | sort -u';
    expect(
      await first.until(
        `all=$(${setUp}); echo "$all"; ! echo "$all" | grep -qE "pending|initialized"`,
        20_000,
      ),
    ).to.equal('unmanaged');
    expect(await first.sh('ip route show default')).to.match(/^default via 10\.0\.1\.1 dev eth0[^\n]*$/);
    await first.sh('docker rm -f still');
  });

  it('repairs its rules after the firewall is reloaded', async () => {
    await Promise.all([
      cluster.machine(1).sh('ufw reload'),
      cluster.machine(2).sh('iptables -F FORWARD && systemctl restart docker'),
      cluster.machine(3).sh('nft flush ruleset && ufw --force reload'),
    ]);
    await answers();
  });

  it('names the closed port in docker info', async () => {
    const third = cluster.machine(3);
    expect(await third.sh('docker info 2>&1')).to.not.include('firewall');
    await third.sh('ufw delete allow 2378/tcp');
    const warning = 'The firewall blocks 2378/tcp for other nodes: chain INPUT of table ip filter';
    await third.until(`docker info 2>&1 | grep "${warning}"`, 20_000);
    await third.sh('ufw allow 2378/tcp');
  });

  it('logs to the journal with levels, and writes no log file that grows', async () => {
    const first = cluster.machine(1);
    const said = await first.sh('journalctl -u enxame -o cat');
    expect(said).to.match(/^agent: agent started/m);
    expect(said).to.match(/^manager: /m);
    expect(await first.sh('journalctl -u enxame -p info..info -o cat -g "agent started"')).to.not.equal('');
    // The output of containers, running or ended, has size limits of its own.
    const ofContainers = '-path "*/containers/*" -o -path "*/log-history/*"';
    expect(
      await first.sh(`find /var/lib/enxame -name "*.log" -size +0 -not \\( ${ofContainers} \\)`),
    ).to.equal('');
  });

  itForRelease('recovers after its machines reboot one by one', async () => {
    for (const number of [1, 2]) {
      await cluster.machine(number).reboot();
      await allIsThere();
    }
  });

  itForRelease('waits for an address that is assigned late, and follows a change of address', async () => {
    const [third, address] = [cluster.machine(3), '10.0.1.33'];
    await third.reboot({ hasAddress: false });
    await third.until(`docker info 2>&1 | grep "waiting for this node's address 10.0.1.13"`, 60_000);
    cluster.segment.giveAddress(third.network, address);
    const known = 'docker node inspect machine-3 -f "{{.Status.Addr}} {{.ManagerStatus.Addr}}"';
    const first = cluster.machine(1);
    await first.until(`${known} | grep "^${address} ${address}:2377$"`, 60_000);
    // Simulate a DHCP lease that expires while the node is running.
    cluster.segment.takeAddress(third.network, address);
    cluster.segment.giveAddress(third.network, third.address);
    await first.until(`${known} | grep "^${third.address} ${third.address}:"`, 60_000);
    await allIsThere();
  });

  it('recovers after all machines lose power', async () => {
    const machines = numbers.map((number) => cluster.machine(number));
    await Promise.all(machines.map((machine) => machine.pullPlug()));
    await Promise.all(machines.map((machine) => machine.boot()));
    await allIsThere();
    await cluster
      .machine(1)
      .until('docker service ps --no-trunc web | grep "because the machine restarted"', 60_000);
    expect(await cluster.machine(2).sh('systemctl is-active enxame systemd-udevd ufw docker')).to.equal(
      'active\nactive\nactive\nactive',
    );
  });

  itForRelease('says what is wrong in the cluster, and how to fix it', async () => {
    const first = cluster.machine(1);
    await first.until('enxame status', 90_000);
    await cluster.machine(3).sh('systemctl stop enxame');
    const finding = 'enxame status | grep -A 1 -E "machine-3 is (down|disconnected)"';
    const [, told = ''] = /ssh root@10\.0\.1\.13 (.*)/.exec(await first.until(finding, 90_000)) ?? [];
    expect(told).to.equal('systemctl restart enxame');
    expect((await cluster.machine(3).trySh('enxame status')).stdout).to.contain('systemctl start enxame');
    await cluster.machine(3).sh(told);
    await first.until('enxame status', 90_000);
  });

  itForRelease(
    'finds the port that a firewall closes between nodes, and the side that closes it',
    async () => {
      const first = cluster.machine(1);
      await eventually('open ways', 90_000, () => first.sh('enxame check'));
      await cluster.machine(2).sh('ufw delete allow 4789/udp');
      const { code, stdout } = await first.trySh('enxame check');
      expect(code, stdout).to.equal(1);
      expect(stdout, stdout).to.contain(
        'Port 4789/udp on machine-2 is blocked for traffic from machine-1 and machine-3.',
      );
      const [, mending = ''] = /ssh root@10\.0\.1\.12 (ufw [^#\n]*)/.exec(stdout) ?? [];
      expect(await first.sh('docker info -f "{{.Warnings}}"')).to.contain(
        'machine-2 does not answer this node',
      );
      await cluster.machine(2).sh(mending);
      expect(await first.sh('enxame check')).to.contain('All paths are open, and the clocks agree.');
    },
  );

  it('shows on the leader what its loops did last', async () => {
    const loops = await Promise.all(
      [1, 2, 3].map((number) => cluster.machine(number).until('enxame debug loops', 60_000)),
    );
    expect(
      loops.filter((shown) => /^services and tasks +(idle|running|resting) /m.test(shown)),
    ).to.have.length(1);
    expect(loops.filter((shown) => shown.includes('is not the leader'))).to.have.length(2);
  });

  describe('a machine that shuts down', () => testShutdown(cluster));
});
