/** Published ports on a real kernel: steady UDP senders, the containers' gateway, and ports that programs use. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { PortConflict, ServiceEndpoint } from '#libs/model';
import type { LocalPort } from '../contract.js';
import { parseConnections } from './connections.js';
import { gateway, taskAddress, vip, WebCluster } from './testing/web-cluster.js';

const sender = `
  const [host, port, word] = process.argv.slice(1);
  const socket = require('node:dgram').createSocket(host.includes(':') ? 'udp6' : 'udp4');
  setInterval(() => socket.send(word, Number(port), host, () => console.log('sent')), 50);`;
const receiver = `
  const socket = require('node:dgram').createSocket('udp6');
  socket.on('message', (word) => console.log(String(word))).bind(514);`;

type Port = ServiceEndpoint['ports'][number];
const port = (PublishedPort: number, more: Partial<Port> = {}): Port => ({
  Protocol: 'tcp',
  TargetPort: 80,
  PublishedPort,
  PublishMode: 'ingress',
  ...more,
});

describe('published ports on the kernel', function () {
  this.timeout(180_000);
  const cluster = new WebCluster({ size: 2 });
  const { world } = cluster;
  const node = cluster.address(1);
  let machine: string;
  let asker: string;

  const who = async (from: string, address: string, number: number): Promise<string | undefined> =>
    (await world.ask(from, address, number))?.split(' ')[0];
  const until = (name: string, from: string, address: string, number: number): Promise<true> =>
    eventually(
      `${name} at port ${number}`,
      async () => (await who(from, address, number)) === name || undefined,
    );
  /** The task of node 1 stands in for a container of `docker run -p`. */
  const publishLocal = (...ports: Omit<LocalPort, 'address'>[]): Promise<unknown> => {
    const own = ports.map((each) => ({ ...each, address: taskAddress(1), ipv6Address: 'fd76::105' }));
    const endpoints = [{ addresses: [], asksFrom: ['0123456789abcdef'], ports: own }];
    return cluster.node(1).send({ verb: 'applyLocal', program: { networks: [], endpoints } });
  };
  const conflicts = async (): Promise<string[]> =>
    ((await cluster.node(1).send({ verb: 'portConflicts' })) as PortConflict[]).map(
      (each) =>
        `${each.service} ${each.port} ${each.holder.replace(/^(node|MainThread) \(pid \d+/, 'node (pid')} ${each.isKept}`,
    );

  before(async () => {
    await cluster.start();
    machine = cluster.node(1).namespace;
    asker = await cluster.container('asker', 1, taskAddress(1, 9));
    await cluster.run(machine, 'ip', 'addr', 'add', '2001:db8::1/64', 'dev', 'eth0', 'nodad');
    await cluster.run(cluster.client, 'ip', 'addr', 'add', '2001:db8::9/64', 'dev', 'eth0', 'nodad');
  });
  afterEach(() => publishLocal());
  after(() => world.close());

  it("delivers a steady sender's datagrams to the port's current owner", async () => {
    const heard = [1, 2].map((number) => cluster.script(cluster.task(number), receiver));
    const senders = {
      ingress: [cluster.client, node, '5001'],
      local: [machine, '127.0.0.1', '5001'],
      relayed: [cluster.client, '2001:db8::1', '5001'],
      host: [cluster.client, node, '5002'],
      run: [cluster.client, node, '5003'],
      run6: [cluster.client, '2001:db8::1', '5003'],
      vip6: [asker, vip.ipv6, '514'],
    } as const;
    const arrive = async (task: number, words: (keyof typeof senders)[]): Promise<void> => {
      const lines = heard[task - 1]!;
      lines.length = 0;
      for (const word of words)
        await eventually(`${word} at task ${task}`, async () => lines.includes(word) || undefined);
    };
    const udp = { Protocol: 'udp', TargetPort: 514 } as const;
    const ports = [port(5001, udp), port(5002, { ...udp, PublishMode: 'host' })];
    const sent = Object.entries(senders).map(([word, [from, host, number]]) =>
      cluster.script(from, sender, host, number, word),
    );
    const sendSome = async (): Promise<void> => {
      for (const lines of sent) lines.length = 0;
      await eventually('datagrams', async () => sent.every((lines) => lines.length > 5) || undefined);
    };
    for (let round = 0; round < 2; round++) {
      await cluster.apply({ endpoints: [], ports: [] });
      await publishLocal();
      await sendSome();
      await cluster.apply({ endpoints: [1], ports });
      await publishLocal({ protocol: 'udp', hostPort: 5003, port: 514 });
      await arrive(1, ['ingress', 'local', 'relayed', 'host', 'run', 'run6', 'vip6']);
    }
    await publishLocal();
    await cluster.apply({ endpoints: [2], ports });
    await arrive(2, ['ingress', 'local', 'relayed', 'vip6']);
    // Without rules, as after a firewall restart, conntrack records these flows as going to the node itself.
    await cluster.run(
      machine,
      'nft',
      'add table ip keep; add chain ip keep c { type filter hook input priority 0; }; add rule ip keep c ct state new; delete table ip enxame_web',
    );
    await cluster.run(machine, 'conntrack', '-F');
    await sendSome();
    await cluster.restart(1);
    await cluster.apply({ endpoints: [2], ports });
    await arrive(2, ['ingress', 'local']);
  });

  it("serves them at the containers' gateway without breaking its DNS", async () => {
    const ports = [port(8080), port(53, { Protocol: 'udp' }), port(8081, { PublishMode: 'host' })];
    await cluster.apply({ ports });
    await publishLocal({ protocol: 'tcp', hostPort: 8082, port: 80 });
    for (const from of [asker, cluster.task(1), machine]) {
      expect(await cluster.answers(from, gateway, 8080)).to.deep.equal(['web1', 'web2']);
      expect([await who(from, gateway, 8081), await who(from, gateway, 8082)]).to.deep.equal([
        'web1',
        'web1',
      ]);
    }
    expect(await cluster.run(asker, '/bin/busybox', 'nslookup', '-type=a', 'web', gateway)).to.include(
      vip.ipv4,
    );
    expect(await conflicts()).to.deep.equal([]);
    await cluster.run(machine, 'nft', 'add element ip enxame_web internal_subnets { 10.76.0.0/16 }');
    expect(await who(asker, gateway, 8080), 'from an internal network').to.equal(undefined);
    await cluster.run(machine, 'nft', 'flush set ip enxame_web internal_subnets');
  });

  it('leaves a port to the program that had it first, even if that restarts after the agent', async () => {
    const serve = `require('node:net').createServer((socket) => socket.on('error', () => {}).end('sshd\\n')).listen(22, '::')`;
    const sshd = world.background(machine, [process.execPath, '-e', serve]);
    await until('sshd', cluster.client, node, 22);
    await cluster.apply({ endpoints: [2], ports: [port(22)] });
    expect(await who(cluster.client, node, 22)).to.equal('sshd');
    expect(await who(cluster.client, cluster.address(2), 22)).to.equal('web2');
    expect(await conflicts()).to.deep.equal(['web 22 node (pid) true']);
    sshd.kill('SIGKILL');
    await until('web2', cluster.client, node, 22);
    expect(await conflicts()).to.deep.equal([]);
    await cluster.restart(1);
    await cluster.apply({ endpoints: [2], ports: [port(22)] });
    world.background(machine, [process.execPath, '-e', serve]);
    await until('sshd', cluster.client, node, 22);
  });

  it('leaves a loopback port to its program, and forwards no outside client to it', async () => {
    await world.serve(machine, 5432, 'database', '127.0.0.1');
    await cluster.apply({ endpoints: [2], ports: [port(5432)] });
    expect(await who(machine, '127.0.0.1', 5432)).to.equal('database');
    expect(await who(cluster.client, node, 5432)).to.equal('web2');
    expect(await who(cluster.client, '2001:db8::1', 5432)).to.equal(undefined);
  });

  it('leaves a port to the container that had it', async () => {
    await publishLocal({ protocol: 'tcp', hostPort: 7000, port: 80 });
    await cluster.apply({ endpoints: [2], ports: [port(7000)] });
    expect(await who(cluster.client, node, 7000)).to.equal('web1');
    expect(await conflicts()).to.deep.equal(['web 7000 container 0123456789ab true']);
    await publishLocal();
    expect(await who(cluster.client, node, 7000)).to.equal('web2');
  });

  it('does not give a port to a program that came later, and reports it', async () => {
    await cluster.apply({ endpoints: [2], ports: [port(7001)] });
    await world.serve(machine, 7001, 'late');
    await eventually('the program to listen', async () => (await conflicts())[0]);
    await cluster.apply({ endpoints: [2], ports: [port(7001), port(7002)] });
    expect(await who(cluster.client, node, 7001)).to.equal('web2');
    expect(await conflicts()).to.deep.equal(['web 7001 node (pid) false']);
  });

  it('counts connections of both families on a kernel without /proc/net/nf_conntrack, and reads only those', async () => {
    await cluster.apply({ endpoints: [1] });
    await Promise.all([vip.ipv4, vip.ipv6].map((address) => cluster.talk(asker, address, 80)));
    await cluster.talk(asker, taskAddress(2), 80);
    const script = `
      const { ConnectionTable } = await import(${JSON.stringify(new URL('connection-table.js', import.meta.url))});
      const words = ['src=${taskAddress(1)} ', 'src=fd76::105 '];
      process.stdout.write(await new ConnectionTable('/missing').linesWith(words, ['ipv4', 'ipv6']));`;
    const lines = (await cluster.run(machine, process.execPath, '--input-type=module', '-e', script))
      .trim()
      .split('\n');
    expect(lines.filter((line) => !/src=(10\.76\.1\.5|fd76::105) /.test(line))).to.deep.equal([]);
    const open = [...parseConnections(lines.join('\n'))].filter(({ state }) => state === 'ESTABLISHED');
    expect(open.map(({ server }) => server.address).sort()).to.deep.equal([taskAddress(1), 'fd76::105']);
    const count = await cluster
      .node(1)
      .send({ verb: 'countConnections', address: taskAddress(1), idleMs: 60_000 });
    expect(count).to.have.property('active').that.is.at.least(2);
  });

  it("keeps the node's ports when a local cluster on the same machine publishes them too", async () => {
    const own = '10.98.0.1';
    await cluster.run(machine, 'ip', 'addr', 'add', `${own}/32`, 'dev', 'lo');
    await cluster.apply({ endpoints: [1], ports: [port(8080)] });
    await until('web1', cluster.client, node, 8080);
    for (const [guest, other] of [
      ['public', 8091],
      ['private', 8092],
    ] as const) {
      const local = await cluster.startGuest(guest, own, [port(8080), port(other)]);
      await world.serve(machine, other, 'program');
      await until('web1', cluster.client, node, 8080);
      await until('web1', cluster.client, '2001:db8::1', 8080);
      await until('web1', machine, '127.0.0.1', 8080);
      // The local cluster's service has no tasks, so it refuses the connections that it gets.
      expect(await who(machine, own, 8080), guest).to.equal(undefined);
      expect(await who(machine, '127.0.0.1', other), guest).to.equal(undefined);
      if (guest === 'private') await until('program', cluster.client, node, other);
      else expect(await who(cluster.client, node, other)).to.equal(undefined);
      await local.send({ verb: 'destroy' });
      await local.end();
    }
  });
});
