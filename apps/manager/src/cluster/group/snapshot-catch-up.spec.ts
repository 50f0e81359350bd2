import { makeUnlockKey, readStorageKeys } from '#libs/pki';
import { encodeSnapshot, StoreMachine, viewOf } from '#libs/store';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftSettingsReconciler } from '../lock/index.js';
import { GroupPeers } from './group-peers.js';

describe("a manager that catches up through the leader's snapshot", () => {
  let stateDir: string;
  let store: StoreMachine;
  const log = (): void => undefined;
  const receive = (objects: object): void =>
    void Array.from(store.restore(encodeSnapshot(viewOf(objects) as never)));

  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-catch-up-'));
    store = new StoreMachine();
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  it('learns of the managers that joined meanwhile', () => {
    const peers = new GroupPeers({ stateDir, self: 'a', store, setPeers: () => undefined, log });
    peers.start({ alone: false });
    receive({
      nodes: ['a', 'b'].map((raftId) => ({
        id: `node-${raftId}`,
        spec: { Role: 'manager' },
        description: { hostname: raftId },
        status: { state: 'ready' },
        manager: { raftId, address: `${raftId}:2377` },
      })),
    });
    expect([peers.addresses(), peers.holderOf('b')]).to.deep.equal([['b:2377'], 'node-b']);
  });

  it('seals its keys if autolock was turned on meanwhile', async () => {
    const raft = { adjust: async () => undefined, keyIdsInUse: async () => [] };
    const opened = { keys: [], earlierUnlockKeys: [], unlockKey: undefined };
    await new RaftSettingsReconciler({ stateDir, opened, raft, store, log }).start();
    receive({ cluster: { id: 'c', spec: {}, unlockKey: makeUnlockKey(Buffer.alloc(32, 1)) } });
    expect(readStorageKeys(stateDir)?.kind).to.equal('locked');
  });
});
