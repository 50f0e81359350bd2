/** Tests what the programs on a node may send to the overlay's UDP port and through overlays, on a real kernel. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { peerMark } from './names.js';
import { portsProgram } from './testing/test-world.js';
import { gateway, taskAddress, vip, WebCluster } from './testing/web-cluster.js';

const asNobody = 'process.setgid(65534); process.setuid(65534);';

/** Sends a datagram to each address, and prints the outcomes. */
const sender = `${asNobody}
  const [port, ...addresses] = process.argv.slice(1);
  const send = (address) => new Promise((resolve) => {
    const socket = require('node:dgram').createSocket(address.includes(':') ? 'udp6' : 'udp4');
    socket.send('hello', Number(port), address, (error) => socket.close(() => resolve(error?.code ?? 'sent')));
  });
  Promise.all(addresses.map(send)).then((outcomes) => console.log(outcomes.join(' ')));`;

/** Prints the name of the task that answers. */
const asker = `${asNobody}
  const [host, port, localAddress] = process.argv.slice(1);
  const socket = require('node:net').connect({ host, port, localAddress, timeout: 5000 });
  const end = (outcome) => { console.log(outcome); socket.destroy(); };
  socket.on('data', (data) => end(String(data).split(' ')[0]));
  socket.on('timeout', () => end('silent')).on('error', (error) => end(error.code));
  socket.write('hello');`;

const underlays = [
  { name: 'IPv4', prefix: '192.0.2.', loopback: '127.0.0.1', subnetBits: 24 },
  { name: 'IPv6', prefix: '2001:db8::', loopback: '::1', subnetBits: 64 },
];

for (const { name, prefix, loopback, subnetBits } of underlays) {
  describe(`programs on a node of a cluster over ${name}`, function () {
    this.timeout(120_000);
    const cluster = new WebCluster({ size: 2, prefix });
    /** An address of the second node that the cluster does not know. */
    const secondAddress = cluster.address(22);
    const onNode = (number: number, ...args: string[]): Promise<string> =>
      cluster.run(cluster.node(number).namespace, ...args);
    const run = async (script: string, ...args: string[]): Promise<string> =>
      (await onNode(1, process.execPath, '-e', script, ...args)).trim();

    before(async () => {
      await cluster.start();
      await cluster.apply({ endpoints: [2] });
      await onNode(2, 'ip', 'addr', 'add', `${secondAddress}/${subnetBits}`, 'dev', 'eth0');
    });
    after(() => cluster.world.close());

    it("cannot send to the overlay's port, at any address of any node", async () => {
      const addresses = [loopback, cluster.address(1), cluster.address(2), secondAddress];
      expect({
        overlay: await run(sender, '4789', ...addresses),
        other: await run(sender, '4790', ...addresses),
      }).to.deep.equal({ overlay: 'EPERM EPERM EPERM EPERM', other: 'sent sent sent sent' });
    });

    it('reach tasks on other nodes', async () => {
      expect({
        published: await run(asker, '127.0.0.1', '8080'),
        virtual: await run(asker, vip.ipv4, '80'),
        likeGateway: await run(asker, taskAddress(2), '80', gateway),
      }).to.deep.equal({ published: 'web2', virtual: 'web2', likeGateway: 'web2' });
    });

    it('send IPv6 through an overlay', async () => {
      const table = `add table ip6 seen
add chain ip6 seen prerouting { type filter hook prerouting priority 0; }
add rule ip6 seen prerouting udp dport 9 counter`;
      await onNode(2, 'nft', table);
      await run(sender, '9', 'fd76::205');
      await eventually('the datagram to arrive', async () => {
        const listed = await onNode(2, 'nft', 'list table ip6 seen');
        return listed.includes('packets 1 ') || undefined;
      });
    });

    if (name === 'IPv4') {
      it('can test the overlay as `enxame check` does', async () => {
        const mark = peerMark(cluster.node(1).options.markBase, 2);
        // The program exits with an error if there is no answer.
        await onNode(1, portsProgram, 'echo', cluster.address(2), '1400', String(mark));
      });
    }
  });
}
