import {
  supportedFeatures,
  isEnxameError,
  type Cluster,
  type EnxameError,
  type NodeConfig,
  type NodeId,
} from '#libs/model';
import { createCertificateRequest, createRootCa, makeJoinToken, verifyNodeCertificate } from '#libs/pki';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { MemoryStore } from '../sessions/testing/memory-store.js';
import { NewNodes } from './new-nodes.js';
import { Membership } from './membership.js';

const nowMs = Date.UTC(2030, 0, 15, 12);
const hourMs = 3_600_000;

async function refusalOf(promise: Promise<unknown>): Promise<EnxameError> {
  try {
    await promise;
  } catch (error) {
    if (isEnxameError(error)) return error;
    throw error;
  }
  throw new Error('it was not refused');
}

describe('manager: admission of nodes', () => {
  let store: MemoryStore;
  let membership: Membership;

  before(async () => {
    store = new MemoryStore(() => nowMs);
    membership = new Membership({
      store,
      config: {
        nodeName: 'node-1',
        address: '10.0.0.1',
        clusterPort: 2377,
        membership: { kind: 'init', addressPools: ['10.0.0.0/8'], subnetSize: 24, dataPathPort: 4789 },
      } as NodeConfig,
      raftId: 'm1',
      current: () => Promise.resolve(),
      clock: { nowMs: () => nowMs },
      random: { bytes: (length) => randomBytes(length), fraction: () => 0.5 },
      log: () => undefined,
    });
    await membership.lead();
  });
  after(() => membership.stop());

  function cluster(): Readonly<Cluster> {
    const { cluster: present } = store.view();
    if (present === undefined) throw new Error('no cluster');
    return present;
  }

  async function join(token: string, features = supportedFeatures) {
    const { requestPem } = await createCertificateRequest();
    const facts = { hostname: 'node-2', address: '10.0.0.2', availability: '', features };
    return membership.join({ requestPem, token, ...facts });
  }

  async function patch(fields: Partial<Cluster>): Promise<void> {
    await store.propose([{ op: 'patch', table: 'clusters', id: cluster().id, fields }]);
  }

  it('refuses a node that would talk in clear text over a public address, unless encryption is off', async () => {
    const { requestPem } = await createCertificateRequest();
    const facts = { hostname: 'far', address: '203.0.113.7', availability: '', features: supportedFeatures };
    const joinFar = () => membership.join({ requestPem, token: cluster().joinTokens.worker, ...facts });
    const error = await joinFar().catch((thrown: Error) => thrown);
    expect(error).to.have.property('message').that.includes('because far lacks WireGuard');
    await patch({ spec: { ...cluster().spec, EncryptionConfig: { DataPath: 'off' } } });
    const { nodeId } = await joinFar();
    expect(store.view().nodes.get(nodeId)?.status.address).to.equal(facts.address);
  });

  for (const role of ['worker', 'manager'] as const) {
    it(`lets a ${role} in by its token, with a certificate that says so`, async () => {
      const issued = await join(cluster().joinTokens[role]);
      const { identity } = verifyNodeCertificate({ ...issued, nowMs });
      expect(identity).to.deep.equal({ nodeId: issued.nodeId, clusterId: cluster().id, role });
      expect(store.view().nodes.get(issued.nodeId)?.spec.Role).to.equal(role);
    });
  }

  it('tells a node from before the previous release how to upgrade', async () => {
    const features = supportedFeatures.filter((name) => name !== 'job-holds');
    expect((await refusalOf(join(cluster().joinTokens.worker, features))).message).to.equal(
      'node node-2 is older than the release of Enxame 0.9.0, and cannot work beside this version. Stop Enxame on all nodes, install the new version on each, and start them again',
    );
  });

  it('admits many nodes at once, each with its own index, through any manager', async () => {
    const options = { store, log: () => undefined };
    const managers = [new NewNodes(options), new NewNodes(options)];
    const ids = Array.from({ length: 40 }, (_, index) => `crowd-${index}` as NodeId);
    const facts = { role: 'worker', hostname: 'x', address: '10.0.0.3', availability: 'active' } as const;
    await Promise.all(ids.map((id, index) => managers[index % 2]?.add({ ...facts, id })));
    const numbers = ids.map((id) => store.view().nodes.get(id)?.index);
    expect(numbers).not.to.include(undefined);
    expect(new Set(numbers).size).to.equal(ids.length);
  });

  it("rejects an old token, another cluster's token, and a malformed one", async () => {
    const { worker, manager } = cluster().joinTokens;
    const words = 'A valid join token is necessary to join this cluster';
    const other = makeJoinToken((await createRootCa({ nowMs })).certificatePem, randomBytes(16));
    expect(await refusalOf(join(other))).to.include({ code: 'unauthorized', message: words });
    await patch({
      joinTokens: { worker: makeJoinToken(membership.rootCertificatePem(), randomBytes(16)), manager },
    });
    expect(await refusalOf(join(worker))).to.include({ code: 'unauthorized', message: words });
    await join(cluster().joinTokens.worker);
    expect((await refusalOf(join('hello'))).message).to.contain('invalid join token');
  });

  it("renews certificates only for the cluster's own nodes", async () => {
    const issued = await join(cluster().joinTokens.worker);
    const { requestPem } = await createCertificateRequest();
    const caller = { nodeId: issued.nodeId, clusterId: issued.clusterId, role: 'worker' as const };
    expect((await membership.renew(caller, requestPem)).nodeId).to.equal(issued.nodeId);
    const elsewhere = { ...caller, clusterId: 'x'.repeat(25) as typeof caller.clusterId };
    expect(await refusalOf(membership.renew(elsewhere, requestPem))).to.have.property('code', 'forbidden');
    await store.propose([{ op: 'delete', table: 'nodes', id: issued.nodeId }]);
    const { message } = await refusalOf(membership.renew(caller, requestPem));
    expect(message).to.contain('is not part of this cluster');
  });

  it("issues certificates with the lifetime from the cluster's settings", async () => {
    const { spec } = cluster();
    await patch({ spec: { ...spec, CAConfig: { NodeCertExpiry: 2 * hourMs * 1_000_000 } } });
    const issued = await join(cluster().joinTokens.worker);
    expect(verifyNodeCertificate({ ...issued, nowMs }).notAfterMs).to.equal(nowMs + 2 * hourMs);
  });
});
