/**
 * Lists every writer of a node's important files, with its source file and the way that the node reads those files at
 * startup.
 */
import { makeFolderSync } from '#libs/files';
import {
  isEnxameError,
  type ClusterId,
  type ContainerId,
  type NodeConfig,
  type NodeId,
  type TaskId,
} from '#libs/model';
import type { NetworkProgram } from '#libs/network';
import {
  checkCertificateRequest,
  createCertificateRequest,
  createRootCa,
  issueNodeCertificate,
  makeStorageKey,
  makeUnlockKey,
  openIdentity,
  readPendingKey,
  readStorageKeys,
  readStoredIdentity,
  writeNodeIdentity,
  writePendingKey,
  writeStorageKeys,
  type KeyRing,
} from '#libs/pki';
import { createVolumeStore, type ContainerConfig } from '#libs/runtime';
import { viewOf } from '#libs/store';
import { AssertionError, expect } from 'chai';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LocalNetworks } from '../../apps/agent/src/engine/networks/local-networks.js';
import { PluginDisk, type PluginRecord } from '../../apps/agent/src/engine/plugins/plugin-disk.js';
import { readLeases, writeLeases } from '../../apps/agent/src/engine/standbys/lease-file.js';
import { LogPositions } from '../../apps/agent/src/log-drivers/log-positions.js';
import { JournalFile } from '../../apps/cli/src/migration/journal.js';
import { readSwarmState, writeSwarmState } from '../../apps/agent/src/swarm/swarm-file.js';
import { TaskRecords } from '../../apps/agent/src/tasks/task-records.js';
import { GroupPeers } from '../../apps/manager/src/cluster/group/group-peers.js';
import { readOrMakeRaftId } from '../../apps/manager/src/cluster/raft-id.js';
import { ImageRecords, type Names } from '../../libs/images/src/store/image-records.js';
import { SavedProgram } from '../../libs/network/src/kernel/saved-program.js';
import { ContainerDisk } from '../../libs/runtime/src/container/container-record.js';
import { noHealth } from '../../libs/runtime/src/health/health-state.js';
import { RoundCounts } from '../../apps/agent/src/engine/standbys/round-counts.js';
import { OutdatedVolumes } from '../../libs/runtime/src/volumes/outdated-volumes.js';

/** One process's access to the files of one node. */
export interface Writer {
  /** Writes the next state, numbered from 1. Once this resolves, the node has promised that the state is stored. */
  write(version: number): Promise<unknown> | unknown;
  /**
   * Reads the files as the node does at startup, and returns the number of the newest state. An error here would keep
   * the node from starting.
   */
  find(): Promise<number> | number;
}

export interface WriterKind {
  /** The source file of the code that writes. */
  source: string;
  /** If set, the reason why a power cut is allowed to lose the last state, or all states. */
  mayBeLost?: string;
  open(stateDir: string): Writer;
}

const noLog = (level: string, message: string): void => {
  if (level === 'error') expect.fail(message);
};
const nobody = 'nobody';

export const writers: Record<string, WriterKind> = {
  'its leases': {
    source: 'apps/agent/src/engine/standbys/lease-file.ts',
    open: (stateDir) => {
      const terms = {
        volumes: ['data'],
        standbyId: 's',
        witness: { nodeId: 'n' as NodeId, host: '', port: 1 },
      };
      return {
        write: (version) => writeLeases(stateDir, [{ ...terms, id: String(version) }]),
        find: () => Number(readLeases(stateDir)[0]?.id ?? 0),
      };
    },
  },
  'what the node has become': {
    source: 'apps/agent/src/swarm/swarm-file.ts',
    open: (stateDir) => {
      const state = { membership: { kind: 'none' }, clusterPort: 2377, managers: [] } as const;
      return {
        write: (version) =>
          writeSwarmState(stateDir, { ...state, managers: [], address: `10.0.0.${version}` }),
        find: () => {
          const { address } = readSwarmState({
            ...state,
            stateDir,
            address: '10.0.0.0',
          } as unknown as NodeConfig);
          return Number(address.split('.')[3]);
        },
      };
    },
  },
  'its keys and certificate': { source: 'libs/pki/src/identity-files.ts', open: keysOf },
  'its name among the managers': {
    source: 'apps/manager/src/cluster/raft-id.ts',
    open: (stateDir) => {
      const random = (byte: number) => ({ bytes: () => Buffer.alloc(8, byte), fraction: () => 0 });
      return {
        write: () => readOrMakeRaftId(stateDir, random(7)),
        // With a different ID, the node would be a different manager.
        find: () => (readOrMakeRaftId(stateDir, random(8)) === '07'.repeat(8) ? Infinity : 0),
      };
    },
  },
  'the other managers': {
    source: 'apps/manager/src/cluster/group/group-peers.ts',
    open: (stateDir) => {
      const store = { view: () => viewOf({}), watch: () => () => undefined };
      const peers = new GroupPeers({ stateDir, self: nobody, store, setPeers: () => undefined, log: noLog });
      peers.start({ alone: false });
      return {
        write: (version) => peers.learn([{ raftId: 'other', address: `10.0.0.2:${version}`, nodeId: 'two' }]),
        find: () => Number(peers.addresses()[0]?.split(':')[1] ?? 0),
      };
    },
  },
  'how far logs were sent': {
    source: 'apps/agent/src/log-drivers/log-positions.ts',
    mayBeLost: 'lines of the last seconds are sent once more',
    open: (stateDir) => {
      const container = 'container' as ContainerId;
      const open = () =>
        new LogPositions(join(stateDir, 'logs', 'positions.json'), () => expect.fail('not read'));
      return {
        write: (version) => {
          const positions = open();
          positions.set(container, String(version));
          positions.save();
        },
        find: () => Number(open().get(container) ?? 0),
      };
    },
  },
  'how far a migration has come': {
    source: 'apps/cli/src/migration/journal.ts',
    open: (stateDir) => {
      const file = new JournalFile(stateDir);
      return {
        write: (version) => {
          const journal = file.read();
          file.write({
            ...journal,
            made: { ...journal.made, volumes: [...journal.made.volumes, String(version)] },
          });
        },
        find: () => file.read().made.volumes.length,
      };
    },
  },
  containers: { source: 'libs/runtime/src/container/container-record.ts', open: containersOf },
  volumes: {
    source: 'libs/runtime/src/volumes/volume-store.ts',
    open: (stateDir) => {
      const store = createVolumeStore({ stateDir, nowMs: () => 1, usedBy: () => [] });
      const started = store.start();
      const options = { type: 'tmpfs', device: 'tmpfs' };
      return {
        write: async (version) => {
          await started;
          await store.create({ name: `volume-${version}`, options });
        },
        find: async () => {
          await started;
          return inARow((version) => store.get(`volume-${version}`)?.options?.type === 'tmpfs');
        },
      };
    },
  },
  'records of outdated volumes': {
    source: 'libs/runtime/src/volumes/outdated-volumes.ts',
    open: (stateDir) => {
      const records = new OutdatedVolumes(stateDir);
      return {
        write: (version) => records.set('data', { beforeMs: version }),
        find: async () => (await records.get('data'))?.beforeMs ?? 0,
      };
    },
  },
  "counts of standbys' rounds": {
    source: 'apps/agent/src/engine/standbys/round-counts.ts',
    open: (stateDir) => {
      const counts = new RoundCounts(stateDir);
      return { write: (version) => counts.set('one', version), find: () => counts.of('one') };
    },
  },
  'networks of this node alone': {
    source: 'apps/agent/src/engine/networks/named-records.ts',
    open: (stateDir) => {
      const networks = new LocalNetworks(join(stateDir, 'network'));
      networks.load(noLog);
      return {
        write: (version) =>
          networks.add({ id: String(version), name: `network-${version}` } as Parameters<
            LocalNetworks['add']
          >[0]),
        find: () => inARow((version) => networks.find(`network-${version}`) !== undefined),
      };
    },
  },
  plugins: { source: 'apps/agent/src/engine/plugins/plugin-disk.ts', open: pluginsOf },
  'names of images': {
    source: 'libs/images/src/content/disk.ts',
    open: (stateDir) => {
      const folder = join(stateDir, 'images');
      const temporaryDir = join(folder, 'temporary');
      makeFolderSync(temporaryDir);
      const records = new ImageRecords(folder, temporaryDir, (message) => expect.fail(message));
      const read = records.readAll();
      return {
        write: async (version) => {
          await read;
          await records.writeNames({ tags: { [version]: {} }, digests: {} } as unknown as Names);
        },
        find: async () => Number(Object.keys((await read).names.tags)[0] ?? 0),
      };
    },
  },
  'the network program': {
    source: 'libs/network/src/kernel/saved-program.ts',
    open: (stateDir) => {
      const folder = join(stateDir, 'network');
      makeFolderSync(folder);
      const saved = new SavedProgram(folder);
      return {
        write: (version) => {
          saved.save({ generation: version, balance: [] as NetworkProgram['balance'] } as NetworkProgram);
          return saved.settled();
        },
        find: () => {
          try {
            return saved.read().generation;
          } catch (error) {
            if (isEnxameError(error) && error.code === 'not-found') return 0;
            throw error;
          }
        },
      };
    },
  },
  'how tasks ended': {
    source: 'apps/agent/src/tasks/task-records.ts',
    mayBeLost: 'a task without its record is judged by its container',
    open: (stateDir) => {
      const records = new TaskRecords({ stateDir, log: noLog });
      const found = records.load();
      return {
        write: (version) =>
          records.save({
            taskId: 'task' as TaskId,
            status: { state: 'failed', atMs: version, message: 'ended' },
          }),
        find: () => found[0]?.status.atMs ?? 0,
      };
    },
  },
};

/** Returns the highest version up to which all versions are present. */
function inARow(isThere: (version: number) => boolean): number {
  let version = 0;
  while (isThere(version + 1)) version++;
  return version;
}

/**
 * One plugin whose settings change. The program that unpacks its files syncs the whole file system, which the test does
 * not record.
 */
function pluginsOf(stateDir: string): Writer {
  const disk = new PluginDisk(stateDir);
  const [found] = disk.load((error) => expect.fail(String(error)));
  return {
    write: async (version) => {
      const record = { id: 'a'.repeat(64), root: 'root-1', answerMsMax: version } as PluginRecord;
      if (version === 1) await disk.add(record, () => Promise.resolve());
      else await disk.save(record);
    },
    find: () => found?.answerMsMax ?? 0,
  };
}

/** Each state adds one container, whose program has written data. */
function containersOf(stateDir: string): Writer {
  const log = (error: unknown): void => expect.fail(String(error));
  const disk = new ContainerDisk({ stateDir, runDir: join(stateDir, 'run'), log }, () =>
    Promise.reject(new Error()),
  );
  const prepared = disk.prepare();
  const idOf = (version: number): ContainerId => String(version).repeat(64).slice(0, 64) as ContainerId;
  return {
    write: async (version) => {
      await prepared;
      const config = {
        id: idOf(version),
        name: `container-${version}`,
        mounts: [] as object,
      } as ContainerConfig;
      const record = { format: 1, config, phase: 'created', launching: false, health: noHealth } as const;
      disk.make(record);
      writeFileSync(join(disk.pathsOf(config.id).upperDir, 'data'), 'precious');
      await disk.save({ ...record, phase: 'running' });
      // A real node does this by itself within a second.
      await disk.settled();
      await disk.save({ ...record, phase: 'exited' });
    },
    find: async () => {
      await prepared;
      const ids = await disk.ids();
      return inARow((version) => ids.includes(idOf(version)) && isKept(disk, idOf(version)));
    },
  };
}

/**
 * Whether the container survived. A container may also be found as it was within a second of its creation. At startup,
 * the node removes the container's directory if it holds no data, and keeps it for the user if the record is
 * unreadable.
 */
function isKept(disk: ContainerDisk, id: ContainerId): boolean {
  const hasData = existsSync(join(disk.pathsOf(id).upperDir, 'data'));
  try {
    const record = disk.load(id);
    if (record === undefined) expect(hasData, 'what a program has written is removed').to.equal(false);
    return record !== undefined && record.phase !== 'created';
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    return false;
  }
}

const root = createRootCa({ nowMs: Date.now() });
const unlockKeys = [1, 2, 3].map((byte) => makeUnlockKey(Buffer.alloc(32, byte)));
const storageKey = makeStorageKey();

async function certified(keyPemBefore?: string): Promise<Parameters<typeof writeNodeIdentity>[1]> {
  const { keyPem, requestPem } = await createCertificateRequest(keyPemBefore);
  const identity = { nodeId: 'node' as NodeId, clusterId: 'cluster' as ClusterId, role: 'manager' as const };
  const request = await checkCertificateRequest(requestPem);
  const certificatePem = await issueNodeCertificate({ ca: await root, identity, nowMs: Date.now(), request });
  return { keyPem, certificatePem, rootCertificatePem: (await root).certificatePem };
}

/**
 * A manager joins its cluster, and then repeatedly gets a new unlock key. Two processes each write their own file, and
 * the storage keys are written first.
 */
function keysOf(stateDir: string): Writer {
  const ringAt = (version: number): KeyRing => ({
    keys: [storageKey],
    earlierUnlockKeys: unlockKeys.slice(0, Math.max(0, version - 2)).reverse(),
  });
  return {
    write: async (version) => {
      const unlockKey = unlockKeys[version - 2];
      writeStorageKeys(stateDir, ringAt(version), unlockKey);
      if (version === 1) writePendingKey(stateDir, (await createCertificateRequest()).keyPem);
      writeNodeIdentity(stateDir, await certified(readPendingKey(stateDir)), unlockKey);
    },
    find: () => {
      const stored = readStoredIdentity(stateDir);
      const keys = readStorageKeys(stateDir);
      if (keys === undefined) {
        expect(stored, 'an identity without storage keys').to.equal(undefined);
        return 0;
      }
      const { ring, unlockKey } = openedBy(keys);
      expect(ring.keys[0]?.id, 'the key of the log').to.equal(storageKey.id);
      if (stored === undefined) return 0;
      const opened = openIdentity(stored, [
        ...(unlockKey === undefined ? [] : [unlockKey]),
        ...ring.earlierUnlockKeys,
      ]);
      if (opened === undefined) expect.fail("the node's key opens with no unlock key that is known");
      return opened.unlockKey === undefined ? 1 : unlockKeys.indexOf(opened.unlockKey) + 2;
    },
  };
}

/** Opens the storage keys with one of the unlock keys that the cluster's owner has been given. */
function openedBy(keys: NonNullable<ReturnType<typeof readStorageKeys>>): {
  ring: KeyRing;
  unlockKey?: string;
} {
  if (keys.kind === 'open') return { ring: keys };
  for (const unlockKey of unlockKeys) {
    try {
      return { ring: keys.open(unlockKey), unlockKey };
    } catch {
      // Sealed with a different unlock key.
    }
  }
  return expect.fail('no unlock key opens the storage keys');
}
