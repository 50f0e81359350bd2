/** Tests the claims that each end of a session rejects from the other, over real gRPC and mutual TLS on loopback. */
import { eventually } from '#libs/concurrency/testing';
import type { ClusterEvent, NodeId } from '#libs/model';
import { expect } from 'chai';
import { obtainIdentity } from '../../apps/agent/src/node/identity.js';
import type { SessionClientOptions } from '../../apps/agent/src/session/session-options.js';
import { LiveCluster } from './live-cluster.js';
import { TestAgent } from './test-agent.js';

describe('claims in a session', function () {
  this.timeout(30_000);
  let cluster: LiveCluster;
  const agents: TestAgent[] = [];

  /** A new worker whose session has not started. */
  async function join(name: string, address = '127.0.0.1', claims: Partial<SessionClientOptions> = {}) {
    const identity = await obtainIdentity(cluster.identityOptions(name), AbortSignal.timeout(10_000));
    const agent = new TestAgent(identity, cluster.port, address, claims);
    agents.push(agent);
    return { agent, id: identity.identity.nodeId };
  }

  const statusOf = (id: NodeId) => cluster.store.view().nodes.get(id)?.status;

  async function ready(...args: Parameters<typeof join>) {
    const joined = await join(...args);
    joined.agent.client.start();
    await eventually(
      'ready',
      () => joined.agent.set.generation > 0 && statusOf(joined.id)?.state === 'ready',
    );
    return joined;
  }

  beforeEach(async () => {
    cluster = new LiveCluster();
    await cluster.start();
  });
  afterEach(async () => {
    for (const agent of agents.splice(0)) agent.client.stop();
    await cluster.stop();
  });

  const key = Buffer.alloc(32, 1).toString('base64');
  const refused: [what: string, claims: Partial<SessionClientOptions>, words: string][] = [
    ["another node's address", { address: '10.9.9.1' }, 'address 10.9.9.1 belongs to node'],
    ['the same as its data path', { dataPathAddress: '10.9.9.1' }, 'address 10.9.9.1 belongs to node'],
    ['a multicast address', { address: '224.0.0.1' }, 'not a unicast address'],
    ['a port that does not exist', { enginePort: 70_000 }, 'engine_port'],
    ['a link key with more configuration in it', { linkKey: () => `${key}\n[Peer]` }, 'link_key'],
  ];
  for (const [what, claims, words] of refused) {
    it(`the leader refuses ${what}`, async () => {
      await ready('honest', '10.9.9.1');
      const { agent, id } = await join('wrong', '10.9.9.2', claims);
      const before = statusOf(id);
      agent.client.start();
      await eventually('a verdict', () => agent.client.refusal !== undefined || agent.client.connected);
      expect(agent.client.refusal?.message).to.contain(words);
      expect({ ...statusOf(id), message: '' }).to.deep.equal({ ...before, message: '' });
    });
  }

  it("the leader refuses another node's address and a malformed key at a join, too", async () => {
    await ready('honest', '10.9.9.1');
    const options = { ...cluster.identityOptions('wrong'), joinWaitMsMax: 0 };
    const failure = (more: object) =>
      obtainIdentity({ ...options, ...more }, AbortSignal.timeout(10_000)).catch(String);
    expect(await failure({ config: { ...options.config, address: '10.9.9.1' } })).to.contain(
      'belongs to node',
    );
    expect(await failure({ linkKey: () => 'x' })).to.contain('link_key');
  });

  it("the leader ignores another node's link key and an MTU that would break every overlay", async () => {
    const honest = await ready('honest', '10.9.9.1', { linkKey: () => key, dataPathMtu: () => 1280 });
    const wrong = await ready('wrong', '10.9.9.2', { linkKey: () => key, dataPathMtu: () => 1 });
    expect(statusOf(honest.id)).to.include({ linkKey: key, dataPathMtu: 1280 });
    expect(statusOf(wrong.id)).to.not.have.any.keys('linkKey', 'dataPathMtu');
  });

  it("one node's generation does not raise that of the others", async () => {
    const ahead = await ready('ahead', '10.9.9.1', { appliedGeneration: () => 2 ** 52 });
    const other = await ready('other', '10.9.9.2');
    expect(ahead.agent.set.generation).to.be.above(2 ** 52);
    expect(other.agent.set.generation).to.be.below(2 ** 40);
  });

  it("a worker cannot publish the cluster's events", async () => {
    const { agent } = await ready('worker');
    for (const [Type, scope] of [
      ['service', 'swarm'],
      ['node', 'local'],
      ['network', 'swarm'],
      ['container', 'local'],
    ]) {
      const event = {
        Type,
        scope,
        Action: 'remove',
        Actor: { ID: 'x', Attributes: {} },
        time: 1,
        timeNano: 1e9,
      };
      agent.client.publishEvent(event as ClusterEvent);
    }
    await eventually('the last event', () => cluster.events.at(-1)?.Type === 'container');
    expect(cluster.events).to.have.length(1);
  });

  it('a node does not accept a former manager as its leader', async () => {
    const { agent } = await join('worker');
    const { nodeId } = cluster.managers[0]!.identity();
    agent.managers.replaceRoster({ managerIds: [], demotedAtMs: { [nodeId]: Date.now() } });
    agent.client.start();
    await eventually('refused', () => agent.logged.some((line) => line.includes('is no longer a manager')));
    expect([agent.client.connected, agent.told]).to.deep.equal([false, []]);
  });

  it('a node learns of a promotion before the new manager has joined the others', async () => {
    const [{ agent }, { id }] = [await join('worker'), await join('promoted')];
    agent.client.start();
    await eventually('the first roster', () => agent.managers.roster.managerIds.length === 1);
    const { spec } = cluster.store.view().nodes.get(id)!;
    await cluster.store.propose([
      { op: 'patch', table: 'nodes', id, fields: { spec: { ...spec, Role: 'manager' } } },
    ]);
    await eventually('the next roster', () => agent.managers.roster.managerIds.includes(id));
  });
});
