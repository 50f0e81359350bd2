/**
 * One machine with the defaults of Ubuntu and of providers' images, which cannot be installed here: sysctl files, a firewall that
 * ends in REJECT, saved firewall rules, and other DNS servers.
 */
import { expect } from 'chai';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import type { Machine } from '../machines/machine.js';
import { gatewayAddress } from '../machines/network-segment.js';

const repairMs = 60_000;

/** Ubuntu's procps turns the filter on for `all`, too. */
const ubuntuSysctls = `printf 'net.ipv4.conf.%s.rp_filter=2\\n' default all > /etc/sysctl.d/10-network-security.conf
  sysctl -qw net.ipv4.ip_forward=0; systemctl restart systemd-sysctl`;

const dnsmasq = (unit: string, options: string): string =>
  `systemd-run -q --unit ${unit} -p Type=forking dnsmasq --no-resolv --conf-file=/dev/null --pid-file= --local=/lan/ ${options}`;
const dnsOnAllAddresses = dnsmasq('dns', '--host-record=nas.lan,10.0.0.2');

/** Like Oracle Cloud's images: the policy accepts, and the last rule rejects. */
const endsInReject = `*filter
:INPUT ACCEPT [0:0]
:FORWARD ACCEPT [0:0]
-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
-A INPUT -p icmp -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
COMMIT
`;

describe('a machine with non-default network settings', function () {
  this.timeout(300_000);
  const cluster = MachineCluster.ofThisRun('hs');
  let machine: Machine;

  before(async () => {
    const resolver = `${dnsOnAllAddresses}; echo 'nameserver 127.0.0.1' > /etc/resolv.conf`;
    await cluster.boot(1, { 1: `${ubuntuSysctls}; ${resolver}` });
    machine = cluster.machine(1);
    await cluster.form();
    await cluster.load(await busyboxArchive());
    await machine.sh(`docker run -d --name web -p 8002:80 ${busyboxImage} httpd -f -h /srv`);
  });
  after(() => cluster.end());

  async function hasNetwork(): Promise<void> {
    await eventually('the published port', repairMs, async () => {
      const url = `http://${machine.address}:8002/of-the-image`;
      return (await cluster.segment.fromClient('curl', '-sS', '-m', '2', url)).stdout === 'from the image\n';
    });
    await machine.until(`docker exec web ping -c 1 -W 2 ${gatewayAddress}`, repairMs);
  }

  /** The second server is the address that containers created by the first version have in their resolv.conf. */
  const resolves = (): Promise<string> =>
    machine.until(
      `docker exec web sh -ec 'nslookup -type=a nas.lan; nslookup -type=a nas.lan 169.254.1.254' | grep -c 10.0.0.2 | grep 2`,
      repairMs,
    );

  it('starts beside a DNS server that listens on all addresses, and lets such a server start', async () => {
    await resolves();
    await machine.sh(`systemctl stop dns && ${dnsOnAllAddresses}`);
    await resolves();
    expect(await machine.sh('ss -Hlnut src 169.254.1.254 | wc -l'), 'sockets of the node').to.equal('2');
  });

  it('uses a stub resolver on 127.0.0.53, like that of systemd-resolved', async () => {
    const stub = dnsmasq(
      'stub',
      '--listen-address=127.0.0.53 --bind-interfaces --host-record=nas.lan,10.0.0.2',
    );
    await machine.sh(`systemctl stop dns && ${stub}
      printf 'nameserver 127.0.0.53\\noptions edns0 trust-ad\\nsearch .\\n' > /etc/resolv.conf`);
    expect(
      await machine.until(`docker run --rm ${busyboxImage} nslookup -type=a nas.lan`, repairMs),
    ).to.contain('10.0.0.2');
    await resolves();
  });

  it('exempts only its own interfaces from rp_filter, and repairs them', async () => {
    const filters =
      'cd /proc/sys/net/ipv4/conf; cat all/rp_filter eth0/rp_filter; cat e????-*/rp_filter | sort -u';
    expect(await machine.sh(`udevadm settle; ${filters}`)).to.equal('0\n2\n0');
    await hasNetwork();
    expect(await machine.sh(`systemctl restart systemd-sysctl; ${filters}`)).to.equal('0\n2\n0');
    await machine.sh('for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 > $file; done');
    await hasNetwork();
  });

  it('gets through a firewall that ends in REJECT, and names the ports that it closes', async () => {
    machine.write('/root/rules.v4', endsInReject);
    await machine.sh('ufw disable && iptables-restore < /root/rules.v4');
    await hasNetwork();
    await resolves();
    await machine.until('enxame status | grep "2377/tcp, 2378/tcp, 4789/udp"', repairMs);
    await machine.sh(`iptables -I INPUT -p tcp -m multiport --dports 2377,2378 -j ACCEPT
      iptables -I INPUT -p udp --dport 4789 -j ACCEPT`);
    await machine.until('! docker info 2>&1 | grep firewall', repairMs);
  });

  it('corrects saved rules that have lost a match, as with iptables 1.8.7', async () => {
    const rules = 'ip6tables -S enxame_node_input | grep -e -A';
    const marked = '-A enxame_node_input -m mark --mark 0xde00006 -j ACCEPT';
    await machine.sh('ip6tables -P INPUT DROP');
    expect(await machine.until(rules, repairMs)).to.equal(marked);
    await machine.sh(`ip6tables-save | sed 's/-m mark --mark 0xde00006 //' > /root/rules.v6
      ip6tables-restore < /root/rules.v6`);
    expect(await machine.until(`${rules} | grep mark && ${rules} | wc -l`, repairMs)).to.equal(
      `${marked}\n1`,
    );
  });

  it("forwards other hosts' packets once a sysctl file enables that", async () => {
    const guard = 'nft list table ip enxame_node-routing';
    await machine.sh(guard);
    await machine.sh('echo net.ipv4.ip_forward=1 > /etc/sysctl.d/99-vpn.conf');
    await machine.until(`! ${guard}`, repairMs);
  });
});
