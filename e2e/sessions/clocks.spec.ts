/**
 * Tests certificates that were issued while the clock was ahead, over real gRPC and mutual TLS on loopback. TLS always
 * uses the real time.
 */
import { eventually } from '#libs/concurrency/testing';
import {
  createCertificateRequest,
  createRootCa,
  notYetValid,
  readNodeIdentity,
  writeNodeIdentity,
  type NodeIdentity,
} from '#libs/pki';
import { expect } from 'chai';
import { clockMessage } from '../../apps/agent/src/node/refusal-messages.js';
import { LiveAgent, LiveCluster } from './live-cluster.js';
import { TestAgent } from './test-agent.js';

const dayMs = 24 * 3_600_000;

describe('a clock that was ahead', function () {
  this.timeout(30_000);
  let cluster: LiveCluster;
  const isValid = (pem: string): boolean => notYetValid('it', pem, Date.now()) === undefined;
  const managerIsValid = (): boolean => isValid(cluster.tlsOf(0).certificatePem);

  /** Returns the identity of a stopped worker whose certificate was issued `days` in the future. */
  async function workerFrom(days: number): Promise<NodeIdentity> {
    const agent = await cluster.addAgent('worker');
    agent.stop();
    const { keyPem, requestPem } = await createCertificateRequest();
    cluster.aheadMs = days * dayMs;
    const issued = await cluster.managers[0]!.renew(agent.renewer.identity.identity, requestPem);
    cluster.aheadMs = 0;
    return writeNodeIdentity(cluster.identityOptions('worker').config.stateDir, { keyPem, ...issued });
  }

  beforeEach(() => {
    cluster = new LiveCluster();
  });
  afterEach(() => cluster.stop());

  it('when the cluster was created still leaves a valid root, and the manager renews its own certificate', async () => {
    cluster.aheadMs = 100 * dayMs;
    await cluster.start();
    expect(managerIsValid()).to.equal(false);
    cluster.aheadMs = 0;
    await eventually('the renewal', managerIsValid);
    await cluster.addAgent('worker');
  });

  it('does not cost a worker its identity, and needs no join token', async () => {
    await cluster.start();
    const early = await workerFrom(100);
    const options = cluster.identityOptions('worker');
    const agent = new LiveAgent(options, early, cluster.port);
    cluster.agents.push(agent);
    agent.start();
    await eventually('its session', () => agent.begun === 1);
    const renewed = readNodeIdentity(options.config.stateDir)!;
    expect([renewed.identity, isValid(renewed.certificatePem)]).to.deep.equal([early.identity, true]);
  });

  it('does not allow a renewal for another key, an expired certificate or a removed node', async () => {
    await cluster.start();
    const { certificatePem, keyPem, identity } = await workerFrom(100);
    const failure = async (pem: string, key?: string): Promise<unknown> =>
      cluster.managers[0]!.renewEarly(pem, (await createCertificateRequest(key)).requestPem).catch(String);
    expect(await failure(certificatePem)).to.contain('does not match the key in the');
    expect(await failure('nonsense')).to.contain('cannot be read');
    const foreign = await createRootCa({ nowMs: Date.now() });
    expect(await failure(foreign.certificatePem, foreign.keyPem)).to.contain('not signed by');
    cluster.aheadMs = 200 * dayMs;
    expect(await failure(certificatePem, keyPem)).to.contain('expired');
    cluster.aheadMs = 0;
    await cluster.store.propose([{ op: 'delete', table: 'nodes', id: identity.nodeId }]);
    expect(await failure(certificatePem, keyPem)).to.contain('not part of this cluster');
  });

  it('on a manager is reported by the nodes that cannot connect', async () => {
    await cluster.start();
    const { renewer } = await cluster.addAgent('worker');
    renewer.stop();
    cluster.aheadMs = 100 * dayMs;
    await eventually('a certificate from the future', () => !managerIsValid());
    const { client } = new TestAgent(renewer.identity, cluster.port, '127.0.0.1');
    client.start();
    await eventually('the refusal', () => client.refusal !== undefined).finally(() => client.stop());
    expect(clockMessage(renewer.identity, client.refusal, Date.now())).to.match(
      /^the manager's certificate is not yet valid by this machine's clock.*this node's clock says 2/,
    );
  });

  it('is not blamed by a node whose own clock is behind: the node keeps its certificate and says why', async () => {
    await cluster.start();
    const first = await cluster.addAgent('worker');
    first.stop();
    const { identity } = first.renewer;
    const nowMs = (): number => Date.now() - dayMs;
    let failures = 0;
    const options = { ...cluster.identityOptions('worker'), nowMs, log: () => void failures++ };
    const agent = new LiveAgent(options, identity, cluster.port);
    cluster.agents.push(agent);
    agent.start();
    await eventually('two attempts', () => failures >= 2);
    expect(agent.renewals).to.equal(0);
    expect(clockMessage(identity, undefined, nowMs())).to.match(
      /^this node's certificate is not valid until .*, but this machine's current time is /,
    );
  });
});
