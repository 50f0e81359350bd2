/** Nodes that fail, on a real kernel. No new program comes unless a test sends one, as when there is no leader. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { gateway, taskAddress, vip, WebCluster } from './testing/web-cluster.js';

describe('an unreachable node in a cluster over IPv6', function () {
  this.timeout(180_000);
  const cluster = new WebCluster({ prefix: '2001:db8::' });
  after(() => cluster.world.close());

  it('is avoided, and used again when it is back', async () => {
    await cluster.start();
    await cluster.connect(3, false);
    await cluster.untilBackends(1, [1, 2]);
    await cluster.connect(3, true);
    await cluster.untilBackends(1, [1, 2, 3]);
  });
});

describe('unreachable nodes on the kernel', function () {
  this.timeout(180_000);
  const cluster = new WebCluster();
  const all = [1, 2, 3];
  let asker: string;
  const nft = (namespace: string, script: string): Promise<string> => cluster.run(namespace, 'nft', script);
  const dropAll = (hook: string): string =>
    `add table inet wall; add chain inet wall ${hook} { type filter hook ${hook} priority 0; policy drop; }; add rule inet wall ${hook} ct state established,related accept`;

  before(async () => {
    await cluster.start();
    asker = await cluster.container('asker', 1, taskAddress(1, 9));
  });
  afterEach(async () => {
    for (const number of all) await cluster.connect(number, true);
    await cluster.apply();
    await cluster.untilBackends(1, all);
  });
  after(() => cluster.world.close());

  it('sends all connections and DNS answers to the only surviving node', async () => {
    for (const number of [2, 3]) await cluster.connect(number, false);
    await cluster.untilBackends(1, [1]);
    // The node changes its rules for IPv4 first, then those for IPv6, and its names last.
    await eventually('the name to lead to the survivor alone', async () => {
      const names = await cluster.run(asker, '/bin/busybox', 'nslookup', '-type=a', 'tasks.web', gateway);
      return names.match(/10\.76\.\d\.5/g)?.join() === taskAddress(1) || undefined;
    });
    expect(await cluster.answers(cluster.client, cluster.address(1), 8080)).to.deep.equal(['web1']);
    expect(await cluster.answers(asker, vip.ipv4, 80)).to.deep.equal(['web1']);
    expect(await cluster.answers(asker, vip.ipv6, 80)).to.deep.equal(['web1']);
  });

  it('prefers its own task if the service asks for that, and falls back to the others', async () => {
    const answers = async () => [
      await cluster.answers(cluster.client, cluster.address(1), 8080),
      await cluster.answers(asker, vip.ipv4, 80),
    ];
    await cluster.apply({ prefersLocal: true });
    expect(await answers()).to.deep.equal([['web1'], ['web1']]);
    await cluster.node(1).send({ verb: 'withdraw', taskId: 'web1' });
    expect(await answers()).to.deep.equal(Array(2).fill(['web2', 'web3']));
    await cluster.apply({ endpoints: [] });
    await cluster.apply({ prefersLocal: true, canary: { nodes: [3], percent: 10 } });
    expect(await cluster.backends(1), 'a canary keeps its share').to.deep.equal([1, 3]);
    await cluster.apply({ prefersLocal: true, canary: { nodes: [1], percent: 0 } });
    expect(await cluster.backends(1), 'a version without traffic gets none').to.deep.equal([2, 3]);
  });

  it('sends the repeated SYN of a client that came too early to another task', async () => {
    await cluster.connect(3, false);
    const early = await Promise.all(all.map(() => cluster.talk(cluster.client, cluster.address(1), 8080)));
    for (const [first] of early) expect(first).to.match(/^web[12]$/);
  });

  it('tries all endpoints of a service when it reaches none', async () => {
    await cluster.apply({ endpoints: [2, 3] });
    await cluster.connect(3, false);
    await cluster.untilBackends(1, [2]);
    await cluster.connect(2, false);
    await cluster.untilBackends(1, [2, 3]);
  });

  /** Cuts off node 3. Once node 1 has noticed that, it has probed node 2 as well. */
  async function expectNode2InUse(): Promise<void> {
    await cluster.connect(3, false);
    await cluster.untilBackends(1, [1, 2]);
    expect(await cluster.answers(cluster.client, cluster.address(1), 8080)).to.deep.equal(['web1', 'web2']);
  }

  it('keeps using a node whose agent is gone, and whose firewall and container drop unexpected packets', async () => {
    await cluster.node(2).end();
    await nft(
      cluster.node(2).namespace,
      `${dropAll('input')}; add rule inet wall input udp dport 4789 accept`,
    );
    await nft(cluster.task(2), `${dropAll('input')}; add rule inet wall input tcp dport 80 accept`);
    await expectNode2InUse();
    for (const namespace of [cluster.node(2).namespace, cluster.task(2)])
      await nft(namespace, 'delete table inet wall');
    await cluster.restart(2);
  });

  it('does not return to a removed task when its agent is killed right after the acknowledgement', async () => {
    await cluster.restart(1);
    await cluster.apply({ endpoints: [1, 2] }, [1]);
    await cluster.restart(1);
    expect(await cluster.backends(1)).to.deep.equal([1, 2]);
  });

  it('keeps using a node that has no rule for probes', async () => {
    await nft(cluster.node(2).namespace, 'flush chain ip enxame_web answer_probe');
    await expectNode2InUse();
    await cluster.restart(2);
  });

  it("probes through the overlay where the machine's own network has the tasks' addresses", async () => {
    const route = ['10.76.0.0/16', 'via', cluster.address(9)];
    await cluster.run(cluster.node(1).namespace, 'ip', 'route', 'add', ...route);
    await cluster.apply();
    await expectNode2InUse();
    await cluster.run(cluster.node(1).namespace, 'ip', 'route', 'del', ...route);
  });

  it('lets the kernel note which tasks leave a SYN unanswered', async () => {
    await cluster.apply({ endpoints: [3] });
    await cluster.connect(3, false);
    cluster.script(cluster.client, `require('node:net').connect(8080, '${cluster.address(1)}')`);
    await eventually('the address in the set', async () => {
      const listing = await nft(cluster.node(1).namespace, 'list set ip enxame_web unanswered');
      return listing.includes(taskAddress(3)) || undefined;
    });
  });

  it('resets connections to a node once it is declared down, and no others', async () => {
    await cluster.apply({ endpoints: [2] });
    const drained = await cluster.talk(asker, vip.ipv4, 80);
    await cluster.apply({ endpoints: [3] });
    const lost = await Promise.all([
      cluster.talk(cluster.client, cluster.address(1), 8080),
      cluster.talk(cluster.node(1).namespace, '127.0.0.1', 8080),
      cluster.talk(cluster.node(1).namespace, '::1', 8080),
      cluster.talk(asker, vip.ipv4, 80),
      cluster.talk(asker, vip.ipv6, 80),
      cluster.talk(asker, taskAddress(3), 80),
    ]);
    // A short break is no reason to end a connection.
    await cluster.apply();
    await cluster.connect(3, false);
    await cluster.untilBackends(1, [1, 2]);
    expect(lost.map((lines) => lines.at(-1))).to.deep.equal(lost.map(() => 'web3'));
    await cluster.apply({ endpoints: [1], down: [3] }, [1, 2]);
    for (const [index, lines] of lost.entries())
      await eventually(`the reset of connection ${index}`, async () => lines.at(-1)?.match(/^E/)?.[0]);
    const answered = drained.length;
    await eventually('more answers of the task that left', async () => drained[answered]);
    expect(drained.at(-1)).to.equal('web2');
  });

  it('moves new connections away from a machine that shuts down, which still serves and forwards', async () => {
    await cluster.apply({ endpoints: [2] });
    const open = await cluster.talk(asker, vip.ipv4, 80);
    await cluster.apply();
    await cluster.node(2).send({ verb: 'announceStopping' });
    for (const number of all) await cluster.untilBackends(number, [1, 3]);
    expect(await cluster.answers(cluster.client, cluster.address(2), 8080)).to.deep.equal(['web1', 'web3']);
    expect(open.at(-1)).to.equal('web2');
    await cluster.restart(2);
  });
});

describe('a node that came back without its containers', function () {
  this.timeout(180_000);
  const cluster = new WebCluster({ size: 2 });
  after(() => cluster.world.close());

  it('is avoided by the others and by itself', async () => {
    await cluster.start();
    await cluster.run(cluster.task(2), 'ip', 'link', 'del', 'eth0');
    for (const number of [1, 2]) await cluster.untilBackends(number, [1]);
  });
});
