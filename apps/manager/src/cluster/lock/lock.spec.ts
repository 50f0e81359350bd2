import { eventually } from '#libs/concurrency/testing';
import {
  EnxameError,
  managerLockedFile,
  swarmLocked,
  type Cluster,
  type ClusterId,
  type NodeId,
  type StoreEvent,
} from '#libs/model';
import {
  checkCertificateRequest,
  createCertificateRequest,
  createRootCa,
  issueNodeCertificate,
  makeUnlockKey,
  openIdentity,
  readStorageKeys,
  readStoredIdentity,
  writeNodeIdentity,
  writeStorageKeys,
  type KeyRing,
  type NodeIdentity,
} from '#libs/pki';
import type { RaftSettings } from '#libs/raft';
import type { ReplicatedStore } from '#libs/store';
import { expect } from 'chai';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftSettingsReconciler, openStorageKeys, unlockKeysOf, type OpenedKeys } from './index.js';

const unlockKey = makeUnlockKey(Buffer.alloc(32, 1));
const log = (): void => undefined;

describe('manager: lock', () => {
  let stateDir: string;
  let config: { stateDir: string; managerSocket: string };
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-lock-'));
    config = { stateDir, managerSocket: join(stateDir, 'manager.sock') };
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  function call(method: string, path: string, body?: unknown): Promise<{ status: number; message: string }> {
    return new Promise((resolve, reject) => {
      const headers = { 'Content-Type': 'application/json' };
      const target = { socketPath: config.managerSocket, method, path, headers, agent: false };
      const sent = request(target, (answer) => {
        let text = '';
        answer.on('data', (part) => (text += String(part)));
        answer.on('end', () => {
          const message = text === '' ? '' : (JSON.parse(text) as { message: string }).message;
          resolve({ status: answer.statusCode ?? 0, message });
        });
      });
      sent.on('error', reject);
      sent.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  const untilThere = (file: string): Promise<true> => eventually(file, () => existsSync(file));

  it('creates a key only once', async () => {
    const first = await openStorageKeys(config, log);
    expect(first.keys).to.have.length(1);
    expect(await openStorageKeys(config, log)).to.deep.equal(first);
  });

  it('responds that it is locked until it receives the right key', async () => {
    const { keys } = await openStorageKeys(config, log);
    writeStorageKeys(stateDir, { keys, earlierUnlockKeys: [] }, unlockKey);
    const opening = openStorageKeys(config, log);
    await untilThere(config.managerSocket);
    expect(existsSync(managerLockedFile(config))).to.equal(true);
    expect(await call('GET', '/services')).to.deep.equal({ status: 503, message: swarmLocked });
    const wrong = await call('POST', '/swarm/unlock', { UnlockKey: makeUnlockKey(Buffer.alloc(32, 2)) });
    expect(wrong).to.deep.equal({
      status: 400,
      message: 'swarm could not be unlocked: invalid key provided',
    });
    expect((await call('POST', '/swarm/unlock', { UnlockKey: 'hello' })).message).to.contain('SWMKEY-1-');
    expect((await call('POST', '/swarm/unlock', {})).message).to.contain('UnlockKey: must be a string');
    expect((await call('POST', '/swarm/unlock', { UnlockKey: unlockKey })).status).to.equal(200);
    expect(await opening).to.deep.equal({ keys, earlierUnlockKeys: [], unlockKey });
    expect(existsSync(managerLockedFile(config))).to.equal(false);
  });

  /** Starts a reconciler that follows the fields of `set`. */
  async function follow(opened: OpenedKeys): Promise<{
    adjusted: RaftSettings[];
    set(fields: Partial<Cluster>): void;
  }> {
    const adjusted: RaftSettings[] = [];
    let listener: (event: StoreEvent) => void = () => undefined;
    const reconciler = new RaftSettingsReconciler({
      stateDir,
      opened,
      raft: {
        adjust: async (settings) => void adjusted.push(settings),
        keyIdsInUse: async () => [],
      },
      store: {
        view: () => ({}),
        watch: (given: typeof listener) => {
          listener = given;
          return () => undefined;
        },
      } as unknown as ReplicatedStore,
      log,
    });
    await reconciler.start();
    const set = (fields: Partial<Cluster>): void => {
      const after = { spec: {}, ...fields } as Cluster;
      listener({ changes: [{ table: 'clusters', id: after.id, after }] } as unknown as StoreEvent);
    };
    return { adjusted, set };
  }

  /** The keys on disk, opened as after a start. */
  function ringWith(key: string): KeyRing {
    const stored = readStorageKeys(stateDir);
    if (stored === undefined) throw new Error('no keys');
    return stored.kind === 'open' ? stored : stored.open(key);
  }

  it("follows the cluster's settings: seals and unseals the keys, and writes with a new key", async () => {
    const opened = await openStorageKeys(config, log);
    const { adjusted, set } = await follow(opened);
    set({
      spec: { Raft: { SnapshotInterval: 7, KeepOldSnapshots: 2, LogEntriesForSlowFollowers: 0 } } as never,
    });
    expect(adjusted.at(-1)).to.deep.equal({ snapshotEntries: 7, keptSnapshots: 2, keptEntries: 0 });
    expect(readStorageKeys(stateDir)?.kind).to.equal('open');

    set({ unlockKey });
    const keys = adjusted.at(-1)?.keys ?? [];
    expect(keys).to.have.length(2);
    expect(keys[1]).to.deep.equal(opened.keys[0]);
    expect(readStorageKeys(stateDir)?.kind).to.equal('locked');
    expect(ringWith(unlockKey)).to.deep.equal({ keys, earlierUnlockKeys: [] });

    const another = makeUnlockKey(Buffer.alloc(32, 3));
    set({ unlockKey: another });
    expect(ringWith(another)).to.deep.equal({ keys, earlierUnlockKeys: [unlockKey] });
    expect(() => ringWith(unlockKey)).to.throw(EnxameError);

    set({ unlockKey: '' });
    const earlierUnlockKeys = [another, unlockKey];
    expect(readStorageKeys(stateDir)).to.deep.equal({ kind: 'open', keys, earlierUnlockKeys });
  });

  it("can also open the node's own key, at whatever point the agent and the manager were killed", async () => {
    const identity = await makeIdentity(stateDir);
    const keys = ['', ...[1, 2, 3].map((byte) => makeUnlockKey(Buffer.alloc(32, byte))), ''];
    let { set } = await follow(await openStorageKeys(config, log));
    for (const [position, present] of keys.entries()) {
      set({ unlockKey: present });
      // The agent reseals its key after the manager, and may be behind by more than one change.
      for (const sealedWith of keys.slice(0, position + 1)) {
        writeNodeIdentity(stateDir, identity, sealedWith || undefined);
        const ring = { ...ringWith(present), unlockKey: present || undefined };
        const opened = openIdentity(readStoredIdentity(stateDir)!, unlockKeysOf(ring));
        expect(opened, `${position}: ${sealedWith}`).to.deep.equal({
          identity,
          unlockKey: sealedWith || undefined,
        });
        // After a kill the manager comes back with the same keys.
        ({ set } = await follow(ring));
      }
    }
  });
});

async function makeIdentity(stateDir: string): Promise<NodeIdentity> {
  const nowMs = Date.now();
  const ca = await createRootCa({ nowMs });
  const { keyPem, requestPem } = await createCertificateRequest();
  const identity = { nodeId: 'n' as NodeId, clusterId: 'c' as ClusterId, role: 'manager' as const };
  const request = await checkCertificateRequest(requestPem);
  const certificatePem = await issueNodeCertificate({ ca, request, identity, nowMs });
  return writeNodeIdentity(stateDir, { keyPem, certificatePem, rootCertificatePem: ca.certificatePem });
}
