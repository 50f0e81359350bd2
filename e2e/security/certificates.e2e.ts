/** Certificates that are no longer valid, or not valid for their use, are refused with a clear message. */
import { readFileSync } from 'node:fs';
import { managerServerName, readNodeIdentity, type NodeIdentity, type RootCa } from '#libs/pki';
import { createRpcClient, raft } from '#libs/rpc';
import { expect } from 'chai';
import { expireIdentity, rotateToOldRoot } from '../harness/expiry.js';
import { enxame, eventually, TestCluster, type ApiNode } from '../harness/cluster.js';

describe('certificates of nodes', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-certificates', 1, 3);
  const managers = [1, 2, 3] as const;
  const worker = 4;
  let root: RootCa;

  const stateDir = (node: number): string => `${cluster.stateDir}/node-${node}`;
  const identity = (node: number): NodeIdentity => readNodeIdentity(stateDir(node))!;
  const managerLog = (node: number): string => readFileSync(`${stateDir(node)}/manager.log`, 'utf8');

  before(async () => {
    await cluster.up();
    // With the root's key, the test can issue certificates that are dated long ago.
    root = await rotateToOldRoot(cluster, 200);
  });
  after(() => cluster.end());

  const expire = (node: number): Promise<void> => expireIdentity(stateDir(node), root, 100);

  it('have all expired while the cluster was off: the cluster comes back unchanged', async () => {
    await cluster.docker(['service', 'create', '-d', '--name', 'kept', '--replicas', '0', 'enxame/demo:1']);
    const nodes = async (): Promise<string[]> =>
      (await cluster.ask<ApiNode[]>(1, 'GET', '/nodes')).body.map(({ ID }) => ID).sort();
    const before = await nodes();
    const dev = (...args: string[]) => enxame('dev', ...args, '--name', cluster.name);
    expect((await dev('down')).code).to.equal(0);
    for (const node of managers) await expire(node);
    const up = await dev('up', '--managers', '3', '--workers', '1', '--detach');
    expect(up.code, up.stdout + up.stderr).to.equal(0);
    await cluster.allReachable(managers, 4);
    expect(await nodes()).to.deep.equal(before);
    expect(await cluster.docker(['service', 'ls', '--format', '{{.Name}}'])).to.equal('kept');
    for (const node of managers) expect(identity(node).notAfterMs).to.be.greaterThan(Date.now());
  });

  it('are all from a clock that was ahead: every node renews its own and stays the same node', async () => {
    const all = [...managers, worker];
    const ids = (): string[] => all.map((node) => identity(node).identity.nodeId);
    const before = ids();
    await cluster.down();
    for (const node of all) await expireIdentity(stateDir(node), root, -100);
    await cluster.start();
    await cluster.allReachable(managers, 4, 60_000);
    expect(ids()).to.deep.equal(before);
    for (const node of all) expect(identity(node).notBeforeMs).to.be.below(Date.now());
  });

  it('of a worker that was off too long: the worker says what to do, and joins again with a fresh token', async () => {
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')], { node: worker });
    await cluster.docker(['run', '-d', '--name', 'alone', 'enxame/demo:1'], { node: worker });
    const { nodeId } = identity(worker).identity;
    await expire(worker);
    process.kill(cluster.agentPid(worker), 'SIGKILL');
    const words = await eventually('the reason in docker info', 20_000, async () => {
      const format = '{{.Swarm.LocalNodeState}}: {{.Swarm.Error}}';
      const shown = await cluster.docker(['info', '--format', format], { node: worker });
      return shown.startsWith('error') && shown;
    });
    expect(words).to.match(/expired at .*"docker swarm leave" here and join again with a fresh token/);
    await cluster.docker(['swarm', 'leave'], { node: worker });
    const token = await cluster.docker(['swarm', 'join-token', '-q', 'worker']);
    const join = ['swarm', 'join', '--token', token, `${cluster.addressOf(1)}:2377`];
    await cluster.docker(join, { node: worker });
    expect(identity(worker).identity.nodeId).to.not.equal(nodeId);
    expect(await cluster.docker(['ps', '--format', '{{.Names}}'], { node: worker })).to.equal('alone');
    await cluster.docker(['node', 'rm', '--force', nodeId]);
    await cluster.allReachable(managers, 4);
  });

  /**
   * Connects to manager 1 as a Raft peer, with this node's certificate and protocol version, and returns the response.
   */
  async function greet(node: number, protocolVersion: number): Promise<string> {
    const { identity: own, ...pems } = identity(node);
    const client = createRpcClient(raft.RaftPeerClient, `${cluster.addressOf(1)}:2377`, {
      kind: 'mutual',
      keyPem: pems.keyPem,
      certificatePem: pems.certificatePem,
      rootCertificatePem: pems.rootCertificatePem,
      serverName: managerServerName,
    });
    const raftId = (of: number): string => readFileSync(`${stateDir(of)}/raft-id`, 'utf8').trim();
    const hello: raft.Hello = {
      protocolVersion,
      clusterId: own.clusterId,
      from: node === worker ? 'nobody' : raftId(node),
      to: raftId(1),
      address: `${cluster.addressOf(node)}:2377`,
      incarnation: 'test',
    };
    try {
      return await new Promise<string>((resolve) => {
        const stream = client.connect();
        stream.on('error', ({ message }) => resolve(message));
        stream.on('data', ({ body }: raft.Envelope) => resolve(`answered with ${body?.$case}`));
        stream.write({ body: { $case: 'hello', hello } });
      });
    } finally {
      client.close();
    }
  }

  it('admit only managers with the same protocol version to the Raft log', async () => {
    const refused: [node: number, version: number, words: string][] = [
      [worker, 1, 'the certificate has the role worker, but only managers may connect'],
      [2, 2, 'the peer speaks protocol version 2, this member speaks 1'],
    ];
    for (const [node, version, words] of refused) {
      expect(await greet(node, version)).to.contain(words);
      expect(managerLog(1)).to.contain(words);
    }
    await cluster.allReachable(managers, 4);
    await cluster.docker(['node', 'update', '--label-add', 'still=here', 'node-1']);
  });

  it('of a manager that was removed before a root rotation: the manager says what to do', async () => {
    const removed = 3;
    const pids = [cluster.agentPid(removed), cluster.managerPid(removed)];
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    await cluster.docker(['node', 'demote', 'node-3']);
    await eventually('its removal', 20_000, async () => {
      return (await cluster.tryDocker(['node', 'rm', '--force', 'node-3'])).code === 0;
    });
    await expire(removed);
    await cluster.docker(['swarm', 'ca', '--rotate', '--quiet']);
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await eventually('the reason in docker info', 20_000, async () => {
      const format = '{{.Swarm.LocalNodeState}}: {{.Swarm.Error}}';
      const state = await cluster.docker(['info', '--format', format], { node: removed });
      const expected =
        /^pending: .*not signed by this cluster's root.*"docker swarm leave --force" here and join again/;
      if (!expected.test(state)) throw new Error(state);
      return true;
    });
  });
});
