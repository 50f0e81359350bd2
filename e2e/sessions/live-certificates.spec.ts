/** Replaces the certificates of running managers and agents without interrupting their sessions. */
import { eventually } from '#libs/concurrency/testing';
import type { Change, Cluster } from '#libs/model';
import { promotions } from '#libs/orchestrator';
import {
  caHashOf,
  createRootCa,
  ExternalSigner,
  hasIssuer,
  heldTls,
  makeJoinToken,
  makeUnlockKey,
  parseJoinToken,
  readStoredIdentity,
  type RootCa,
  type StoredIdentity,
  wantedTls,
  writeNodeIdentity,
} from '#libs/pki';
import { TestSigner } from '#libs/pki/testing';
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type AddressInfo } from 'node:net';
import { CertificateRenewer } from '../../apps/agent/src/node/certificate-renewer.js';
import { obtainIdentity } from '../../apps/agent/src/node/identity.js';
import { killReplacedTasks } from '../../apps/agent/src/tasks/diverged-volumes.js';
import { LiveCluster, type LiveAgent } from './live-cluster.js';
import {
  requestedRoot,
  storedSpec,
  type SentCaConfig,
} from '../../apps/manager/src/cluster/rotation/requested-root.js';

const hourMs = 3_600_000;

describe('certificates of a running cluster', function () {
  this.timeout(30_000);
  let live: LiveCluster;
  let first: LiveAgent;
  let second: LiveAgent;
  let worker: LiveAgent;

  /** Creates the cluster as if it had been created `daysAgo` days ago. */
  async function make(daysAgo = 0): Promise<void> {
    live = new LiveCluster();
    live.aheadMs = -daysAgo * 24 * hourMs;
    await live.start();
    first = await live.addFirstAgent();
    second = await live.addAgent('second', 'manager');
    await live.addManager(second, 'r2');
    worker = await live.addAgent('worker');
  }
  async function makeLong(daysAgo: number): Promise<void> {
    await live.stop();
    await make(daysAgo);
  }

  beforeEach(() => make());
  afterEach(() => live.stop());

  const cluster = (): Readonly<Cluster> => live.store.view().cluster!;
  const patch = (fields: Partial<Cluster>): Promise<unknown> =>
    live.store.propose([{ op: 'patch', table: 'clusters', id: cluster().id, fields } as Change]);

  /** Applies a CA configuration, as an update of the cluster's settings does. */
  async function ask(CAConfig: SentCaConfig): Promise<void> {
    const sources = { signer: new ExternalSigner({ tls: () => live.tlsOf(0) }), nowMs: live.nowMs() };
    const change = await requestedRoot(CAConfig, cluster(), sources);
    const spec = storedSpec({ ...cluster().spec, CAConfig: CAConfig as object }, change, cluster());
    await patch({ spec, ...change } as Partial<Cluster>);
  }

  async function rotate(): Promise<void> {
    await ask({ ForceRotate: Date.now() });
  }
  const over = (): boolean => cluster().rootRotation === undefined;
  /** Whether these agents and both managers have the root and issuer that the cluster wants. */
  const allAsWanted = (agents: LiveAgent[]): boolean =>
    [...agents.map(({ renewer }) => renewer.identity), live.tlsOf(0), live.tlsOf(1)].every(
      (pems) => JSON.stringify(heldTls(pems)) === JSON.stringify(wantedTls(cluster())),
    );
  const agents = (): LiveAgent[] => [first, second, worker];
  const unbroken = (agents: LiveAgent[]): void => {
    for (const agent of agents) expect([agent.begun, agent.ended]).to.deep.equal([1, 0]);
  };

  it('get a new root without breaking any session, and the join tokens name the new root', async () => {
    const before = cluster();
    await rotate();
    await eventually('the end of the rotation', over);
    await eventually('the trust of all', () => allAsWanted(agents()));
    unbroken(agents());
    expect(cluster().rootCa.certificatePem).to.not.equal(before.rootCa.certificatePem);
    const { caHash } = parseJoinToken(cluster().joinTokens.worker);
    expect(caHash).to.equal(caHashOf(cluster().rootCa.certificatePem));
    expect(cluster().joinTokens.worker).to.not.equal(before.joinTokens.worker);
    await eventually('all say so', () =>
      [...live.store.view().nodes.all()].every(
        ({ tls }) => tls?.trustRootPem === cluster().rootCa.certificatePem,
      ),
    );
    // The identity on disk matches the one in memory, so the agent could reconnect after a restart.
    expect(live.identityOnDisk('worker')).to.deep.equal(worker.renewer.identity);
    const late = await live.addAgent('late');
    expect(late.renewer.identity.rootCertificatePem).to.equal(cluster().rootCa.certificatePem);
  });

  it('wait for a node that is down, across a change of leader, and include it when it returns', async () => {
    worker.stop();
    await rotate();
    await eventually('the others have theirs', () => allAsWanted([first, second]));
    await live.lead();
    await eventually('the others are back', () => first.begun === 2 && second.begun === 2);
    expect(over()).to.equal(false);
    // A node that joins meanwhile uses the old token, and trusts the old root.
    const late = await live.addAgent('late');
    expect(hasIssuer(heldTls(late.renewer.identity), wantedTls(cluster()))).to.equal(true);
    expect(over()).to.equal(false);
    const again = await live.addAgent('worker');
    expect(again.id).to.equal(worker.id);
    await eventually('the end of the rotation', over);
    await eventually('the trust of all', () => allAsWanted([first, second, late, again]));
  });

  it('are tracked by a new leader, even if nodes renew them while they register', async () => {
    const release = live.holdSessions();
    live.waiting = 0;
    await live.lead();
    await eventually('all nodes come back', () => live.waiting === live.agents.length);
    await rotate();
    const wanted = wantedTls(cluster());
    const isRenewed = ({ renewer }: LiveAgent): boolean => hasIssuer(heldTls(renewer.identity), wanted);
    // Simulate the previous leader having told the agents about the rotation.
    for (const { renewer } of live.agents) renewer.follow(wanted);
    await eventually('all have a new certificate', () => live.agents.every(isRenewed));
    release();
    await eventually('the end of the rotation', over);
  });

  it('do not wait for a node that was removed', async () => {
    worker.stop();
    await rotate();
    await eventually('the others have theirs', () => allAsWanted([first, second]));
    expect(over()).to.equal(false);
    await live.store.propose([{ op: 'delete', table: 'nodes', id: worker.id }]);
    await eventually('the end of the rotation', over);
  });

  it('admit a node that was away when the trusted root changed', async () => {
    await rotate();
    // The worker has a certificate from the new root, but never learns that the old root is no longer trusted.
    await eventually('its new certificate', () =>
      hasIssuer(heldTls(worker.renewer.identity), wantedTls(cluster())),
    );
    const stale = worker.renewer.identity;
    await eventually('the end of the rotation', over);
    await eventually('the trust of all', () => allAsWanted(agents()));
    worker.stop();
    writeNodeIdentity(`${live.folder}/worker`, stale);
    await live.reissue();
    const again = await live.addAgent('worker');
    await eventually('its trust', () => allAsWanted([again]));
  });

  it('admit a node that was away when the trusted root changed, even after the next rotation has begun', async () => {
    await rotate();
    await eventually('its new certificate', () =>
      hasIssuer(heldTls(worker.renewer.identity), wantedTls(cluster())),
    );
    const stale = worker.renewer.identity;
    await eventually('the end of the rotation', over);
    worker.stop();
    writeNodeIdentity(`${live.folder}/worker`, stale);
    await rotate();
    await eventually('the others have theirs', () => allAsWanted([first, second]));
    const again = await live.addAgent('worker');
    await eventually('the end of the second rotation', over);
    await eventually('the trust of all', () => allAsWanted([first, second, again]));
  });

  it('return to the old root when the rotation is abandoned', async () => {
    worker.stop();
    await rotate();
    await eventually('the others have theirs', () => allAsWanted([first, second]));
    await patch({ rootRotation: undefined } as never);
    await eventually('the old issuer', () => allAsWanted([first, second]));
    unbroken([first, second]);
  });

  it('move to a third root when a second rotation begins during the first', async () => {
    worker.stop();
    await rotate();
    await eventually('the others have theirs', () => allAsWanted([first, second]));
    await rotate();
    const again = await live.addAgent('worker');
    await eventually('the end of the rotation', over);
    await eventually('the trust of all', () => allAsWanted([first, second, again]));
    unbroken([first, second]);
  });

  it('have keys that are sealed on disk only on managers, and only while autolock is on', async () => {
    const unlockKey = makeUnlockKey(randomBytes(32));
    const lay = readFileSync(`${live.folder}/second/certificates/node-identity.pem`, 'utf8');
    await patch({ unlockKey });
    const text = (): string => readFileSync(`${live.folder}/second/certificates/node-identity.pem`, 'utf8');
    // A key that was once stored unencrypted is replaced, not just sealed.
    await eventually('another key, sealed', () => second.renewals === 1 && text().includes('ENCRYPTED'));
    expect(text()).to.not.contain('BEGIN PRIVATE KEY');
    expect(second.renewer.identity.keyPem).to.not.equal(/-----BEGIN PRIVATE[^]+?KEY-----\n/.exec(lay)?.[0]);
    const sealed = (): StoredIdentity & { kind: 'sealed' } => {
      const stored = readStoredIdentity(`${live.folder}/second`);
      if (stored?.kind !== 'sealed') throw new Error('it lies open');
      return stored;
    };
    expect(sealed().open(unlockKey)).to.deep.equal(second.renewer.identity);
    expect(sealed().facts.identity).to.deep.equal(second.renewer.identity.identity);
    expect(() => sealed().open(makeUnlockKey(randomBytes(32)))).to.throw(
      'locked with a different unlock key',
    );
    expect(live.identityOnDisk('worker')).to.deep.equal(worker.renewer.identity);
    const another = makeUnlockKey(randomBytes(32));
    await patch({ unlockKey: another });
    await eventually('locked with a different', () => {
      try {
        return sealed().open(another).keyPem === second.renewer.identity.keyPem;
      } catch {
        return false;
      }
    });
    await patch({ unlockKey: '' });
    await eventually('open again', () => !text().includes('ENCRYPTED'));
    unbroken(agents());
  });

  it('are renewed in time by agents and managers, without breaking any session', async () => {
    // TLS uses the machine's real clock, so certificates issued in the simulated past must still be valid now.
    await makeLong(60);
    const before = [live.tlsOf(0), live.tlsOf(1)].map(({ certificatePem }) => certificatePem);
    await patch({ spec: { ...cluster().spec, CAConfig: { NodeCertExpiry: 2 * hourMs * 1_000_000 } } });
    const renewed = async (times: number, was: string[]): Promise<string[]> => {
      await eventually(`agents renew, ${times}`, () => agents().every(({ renewals }) => renewals === times));
      const pems = (): string[] => [live.tlsOf(0), live.tlsOf(1)].map(({ certificatePem }) => certificatePem);
      await eventually(`managers renew, ${times}`, () =>
        pems().every((pem, manager) => pem !== was[manager]),
      );
      return pems();
    };
    live.aheadMs = -1.5 * hourMs;
    const between = await renewed(1, before);
    live.aheadMs = 0;
    await renewed(2, between);
    unbroken(agents());
    // New sessions also work with the renewed certificates.
    await live.lead();
    await eventually('all are back', () => agents().every(({ begun }) => begun === 2));
  });

  it('of a node that was off until they expired: it rejoins with a fresh token, and with an old one is told what to do', async () => {
    const old = live.identityOptions('asleep');
    const asleep = await live.addAgent('asleep');
    asleep.stop();
    const { identity } = await live.expire(asleep, cluster().rootCa, old.config.stateDir);
    const { worker: before, manager } = cluster().joinTokens;
    const fresh = makeJoinToken(cluster().rootCa.certificatePem, randomBytes(16));
    await patch({ joinTokens: { worker: fresh, manager } });
    expect((old.config.membership as { token: string }).token).to.equal(before);
    const refused = await obtainIdentity(old, AbortSignal.timeout(10_000)).then(
      () => '',
      (error: Error) => error.message,
    );
    expect(refused).to.match(/expired at .*"docker swarm leave" here and join again with a fresh token/);
    const again = await live.addAgent('asleep');
    expect(again.id).to.not.equal(identity.nodeId);
    expect(again.renewer.identity.notAfterMs).to.be.greaterThan(Date.now());
  });

  it('have expired while the agent runs: the agent recovers as it does at startup', async () => {
    worker.stop();
    const identity = await live.expire(worker, cluster().rootCa, `${live.folder}/worker`);
    await new Promise<void>((resolve) => {
      const options = { ...live.identityOptions('worker'), expired: resolve };
      void new CertificateRenewer(options, identity, () => undefined).renewNow();
    });
  });

  it('of a removed node are refused, and the node kills only its tasks whose standby was promoted', async () => {
    const from = { id: second.id, hostname: 'old' };
    await live.store.propose([{ op: 'delete', table: 'nodes', id: from.id }]);
    const killedAfter = async (words: string): Promise<string[]> => {
      await eventually('the refusal', 25_000, () => second.lastRefusal?.message.includes(words));
      const task = { 'com.docker.swarm.task.id': 't' };
      const containers = (
        [
          ['db', 'rows', task],
          ['other', 'files', task],
          ['shell', 'rows', {}],
        ] as const
      ).map(([id, name, labels]) => ({
        phase: 'running',
        config: { id, labels, mounts: [{ type: 'volume', name }] },
      }));
      const killed: string[] = [];
      await killReplacedTasks(
        { list: () => containers, stop: (id: string) => killed.push(id) } as never,
        second.lastRefusal!,
      );
      return killed;
    };
    expect(await killedAfter('not part of this cluster')).to.deep.equal([]);
    const volumes = ['logs', 'rows'];
    const diverged = { createdByMs: 1, volumes: volumes.map((name) => ({ name, keptAs: `${name}-old` })) };
    await live.store.propose([
      promotions.put({ id: 'p', volumes, from, to: from, cause: 'failover', state: 'done', diverged }),
    ]);
    expect(await killedAfter('standbys')).to.deep.equal(['db']);
  });

  it('of a manager that was removed while it was off are not replaced by its old token', async () => {
    const old = live.identityOptions('second');
    const managerSocket = `${live.folder}/manager.sock`;
    const config = { ...old.config, managerSocket };
    const { identity } = second.renewer.identity;
    second.stop();
    await live.expire(second, cluster().rootCa, config.stateDir);
    const nodes = live.store.view().nodes.size;
    const message = `node ${identity.nodeId} is not part of this cluster`;
    // Simulates the local manager's response once the other managers have told it of its removal.
    const server = createHttpServer((_request, response) =>
      response.writeHead(403).end(JSON.stringify({ message })),
    );
    await new Promise<void>((resolve) => server.listen(managerSocket, resolve));
    const words = await obtainIdentity({ ...old, config }, AbortSignal.timeout(10_000)).then(
      () => 'joined',
      (error: Error) => error.message,
    );
    server.close();
    expect(words).to.match(
      /refuses this node \(node \w+ is not part of this cluster\).*"docker swarm leave --force" here/,
    );
    expect(live.store.view().nodes.size).to.equal(nodes);
  });

  it("cannot be obtained from a port that is not a manager's", async () => {
    const other = createServer((socket) =>
      socket.on('error', () => undefined).end('HTTP/1.1 400 Bad Request\r\n\r\n'),
    );
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    const target = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const options = { ...live.identityOptions('lost'), managers: () => [target], joinWaitMsMax: 0 };
    const words = await obtainIdentity(options, AbortSignal.timeout(10_000)).then(
      () => 'joined',
      (error: Error) => error.message,
    );
    other.close();
    expect(words).to.equal(`${target} is not the cluster port of a manager (TLS: wrong version number)`);
  });

  describe('with an external CA', () => {
    let root: RootCa;
    let signer: TestSigner;
    beforeEach(async () => {
      root = await createRootCa({ nowMs: live.nowMs() });
      signer = new TestSigner(root, [cluster().rootCa.certificatePem]);
      await signer.listen();
    });
    afterEach(() => signer.close());

    const external = (): SentCaConfig['ExternalCAs'] => [
      { Protocol: 'cfssl', URL: signer.url, CACert: root.certificatePem },
    ];
    const joinError = async (name: string): Promise<string> => {
      const options = { ...live.identityOptions(name), joinWaitMsMax: 0 };
      return obtainIdentity(options, AbortSignal.timeout(10_000)).then(
        () => 'joined',
        (error: Error) => error.message,
      );
    };

    it('are all signed by the external CA, and keep working while it does not answer', async () => {
      await ask({ ExternalCAs: external(), SigningCACert: root.certificatePem });
      await eventually('the end of the rotation', over);
      await eventually('the trust of all', () => allAsWanted(agents()));
      unbroken(agents());
      expect(cluster().rootCa).to.include({ certificatePem: root.certificatePem, keyPem: '' });
      expect(signer.signed).to.be.greaterThan(4);
      await live.addAgent('late');

      const nodes = live.store.view().nodes.size;
      const refused: [TestSigner['mood'], RegExp][] = [
        ['silent', /no external CA has signed.*no answer within/],
        ['nonsense', /invalid JSON/],
        ['refusing', /it refused the request: policy violation/],
        ['another root', /not signed by the cluster's root/],
        ['another node', /it was issued for a different node/],
      ];
      for (const [mood, words] of refused) {
        signer.mood = mood;
        expect(await joinError('refused'), mood).to.match(words);
      }
      expect(live.store.view().nodes.size).to.equal(nodes);
      signer.mood = 'signing';
      expect(await joinError('refused')).to.equal('joined');
      unbroken(agents());
    });

    it('have expired on a manager: it says what to do, and gets a new one once the CA answers', async () => {
      await ask({ ExternalCAs: external(), SigningCACert: root.certificatePem });
      await eventually('the end of the rotation', over);
      const late = await live.restartExpired(second, 'r2', root);
      const words = await late.certify().then(
        () => 'certified',
        (error: Error) => error.message,
      );
      expect(words).to.match(/expired at .*no external CA has signed.*without -mutual-tls-ca/);
      const open = new TestSigner(root, [], false);
      await open.listen();
      await ask({ ExternalCAs: [{ Protocol: 'cfssl', URL: open.url, CACert: root.certificatePem }] });
      await late.certify();
      expect(late.isCertified).to.equal(true);
      await open.close();
    });

    it("return to the cluster's own root, which the external CA cross-signs", async () => {
      await ask({ ExternalCAs: external(), SigningCACert: root.certificatePem });
      await eventually('the end of the rotation', over);
      const { ExternalCAs = [] } = cluster().spec.CAConfig ?? {};
      await ask({ ExternalCAs, ForceRotate: 1 });
      await eventually('the end of the second rotation', over);
      await eventually('the trust of all', () => allAsWanted(agents()));
      expect(cluster().rootCa.keyPem).to.contain('PRIVATE KEY');
      unbroken(agents());
      const { signed } = signer;
      await live.addAgent('late');
      expect(signer.signed).to.equal(signed);
    });
  });
});
