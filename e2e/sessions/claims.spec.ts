/** What the two ends of a session refuse to believe of each other, over real gRPC and mutual TLS on loopback. */
import { expect } from 'chai';
import { obtainIdentity } from '../../apps/agent/src/node/identity.js';
import { LiveCluster, until } from './live-cluster.js';
import { TestAgent } from './test-agent.js';

describe('claims in a session', function () {
  this.timeout(30_000);
  let cluster: LiveCluster;
  const agents: TestAgent[] = [];

  /** A new worker whose session has not started. */
  async function join(name: string, address = '127.0.0.1') {
    const identity = await obtainIdentity(cluster.identityOptions(name), AbortSignal.timeout(10_000));
    const agent = new TestAgent(identity, cluster.port, address);
    agents.push(agent);
    return { agent, id: identity.identity.nodeId };
  }

  beforeEach(async () => {
    cluster = new LiveCluster();
    await cluster.start();
  });
  afterEach(async () => {
    for (const agent of agents.splice(0)) agent.client.stop();
    await cluster.stop();
  });

  it('a node does not take a former manager for its leader', async () => {
    const { agent } = await join('worker');
    const { nodeId } = cluster.managers[0]!.identity();
    agent.managers.replaceRoster({ managerIds: [], demotedAtMs: { [nodeId]: Date.now() } });
    agent.client.start();
    await until('refused', () => agent.logged.some((line) => line.includes('is no longer a manager')));
    expect([agent.client.connected, agent.told]).to.deep.equal([false, []]);
  });

  it('a node hears of a promotion before the new manager has joined the others', async () => {
    const [{ agent }, { id }] = [await join('worker'), await join('promoted')];
    agent.client.start();
    await until('the first roster', () => agent.managers.roster.managerIds.length === 1);
    const { spec } = cluster.store.view().nodes.get(id)!;
    await cluster.store.propose([
      { op: 'patch', table: 'nodes', id, fields: { spec: { ...spec, Role: 'manager' } } },
    ]);
    await until('the next roster', () => agent.managers.roster.managerIds.includes(id));
  });
});
