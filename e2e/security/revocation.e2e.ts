/** The certificate of a demoted or removed manager stops working on every node and port. */
import { readFileSync } from 'node:fs';
import { leaderOfNode, managerOfNode } from '#libs/model';
import { managerServerName, type NodeIdentity } from '#libs/pki';
import { createRpcClient, raft } from '#libs/rpc';
import { expect } from 'chai';
import { eventually, TestCluster } from '../harness/cluster.js';
import { engineStatus, identityOf, openEnginePort } from '../harness/engine-port.js';

describe("a former manager's certificate", function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-revocation', 2, 1);
  const [leader, demoted, worker] = [1, 2, 3];
  const waitMs = 30_000;
  let former: NodeIdentity;

  const status = (as: NodeIdentity, node: number, path = '/containers/json', body?: object) =>
    engineStatus(cluster, { as, node, path, ...(body && { body }) });

  /** Returns the first response of the leader's Raft port to a new member with this certificate. */
  async function raftAnswer({
    identity,
    keyPem,
    certificatePem,
    rootCertificatePem,
  }: NodeIdentity): Promise<string> {
    const pems = { keyPem, certificatePem, rootCertificatePem };
    const tls = { kind: 'mutual', ...pems, serverName: managerServerName } as const;
    const client = createRpcClient(raft.RaftPeerClient, `${cluster.addressOf(leader)}:2377`, tls);
    const to = readFileSync(`${cluster.stateDir}/node-${leader}/raft-id`, 'utf8').trim();
    const { clusterId } = identity;
    const hello = {
      protocolVersion: 1,
      clusterId,
      from: '0'.repeat(16),
      to,
      address: '',
      incarnation: 'test',
    };
    try {
      return await new Promise<string>((resolve) => {
        const stream = client.connect();
        stream.on('error', ({ message }) => resolve(message));
        stream.on('data', () => resolve('admitted'));
        stream.write({ body: { $case: 'hello', hello } });
      });
    } finally {
      client.close();
    }
  }

  before(async () => {
    await cluster.up();
    await cluster.docker(['node', 'promote', `node-${demoted}`]);
    await cluster.allReachable([leader, demoted], 3, 60_000);
    former = identityOf(cluster, demoted);
  });
  after(() => cluster.end());

  it('loses its open connections and is refused on the engine port of every node', async () => {
    expect(await status(former, leader, `${managerOfNode}/swarm`)).to.equal(200);
    expect(await raftAnswer(former)).to.equal('admitted');
    const path = '/events';
    const stream = (await openEnginePort(cluster, { as: former, node: worker, path })).resume();
    const kept = (
      await openEnginePort(cluster, { as: identityOf(cluster, leader), node: worker, path })
    ).resume();
    expect([stream.statusCode, kept.statusCode]).to.deep.equal([200, 200]);
    await cluster.docker(['node', 'demote', `node-${demoted}`]);
    await eventually('the end of the stream', waitMs, async () => stream.destroyed);
    for (const node of [leader, demoted, worker])
      await eventually(`a refusal on node ${node}`, waitMs, async () => (await status(former, node)) === 403);
    expect(await status(former, leader, `${managerOfNode}/swarm`)).to.equal(403);
    expect(kept.destroyed).to.equal(false);
    kept.destroy();
  });

  it('is refused on the Raft port', async () => {
    expect(await raftAnswer(former)).to.contain('is not a manager of this cluster');
  });

  it('is still refused after its removal, even by a node that restarts without a leader', async () => {
    await cluster.docker(['node', 'rm', '--force', `node-${demoted}`]);
    const manager = cluster.managerPid(leader);
    process.kill(manager, 'SIGSTOP');
    try {
      const before = cluster.agentPid(worker);
      process.kill(before, 'SIGKILL');
      await eventually("the restarted agent's answer to the real manager", waitMs, async () => {
        return (
          cluster.agentPid(worker) !== before && (await status(identityOf(cluster, leader), worker)) === 200
        );
      });
      expect(await status(former, worker)).to.equal(403);
      const address = `${cluster.addressOf(demoted)}:2377`;
      expect(await status(former, worker, leaderOfNode, { address })).to.equal(403);
    } finally {
      process.kill(manager, 'SIGCONT');
    }
  });

  it('does not hold up a newly promoted manager', async () => {
    await cluster.allReachable([leader], 2, 60_000);
    await cluster.docker(['node', 'promote', `node-${worker}`]);
    await cluster.allReachable([leader, worker], 2, 60_000);
    expect(await status(identityOf(cluster, worker), leader)).to.equal(200);
  });
});
