/**
 * Applies the cluster's settings to this manager's Raft log: seals the storage keys with the unlock key while autolock
 * is on, and sets the interval and retention of snapshots.
 */
import type { Log } from '#libs/log';
import type { Cluster } from '#libs/model';
import { makeStorageKey, writeStorageKeys } from '#libs/pki';
import type { RaftNode, RaftSettings } from '#libs/raft';
import type { ReplicatedStore } from '#libs/store';
import type { OpenedKeys } from './storage-keys.js';

export interface RaftSettingsReconcilerDependencies {
  stateDir: string;
  opened: OpenedKeys;
  raft: Pick<RaftNode, 'adjust' | 'keyIdsInUse'>;
  store: Pick<ReplicatedStore, 'view' | 'watch'>;
  log: Log;
}

/** More than the number of key rotations that can happen before an agent has resealed its own key. */
const earlierUnlockKeysMax = 100;

export class RaftSettingsReconciler {
  readonly #options: RaftSettingsReconcilerDependencies;
  /** The keys as they are currently stored on disk. */
  #opened: OpenedKeys;
  #stop: (() => void) | undefined;

  constructor(options: RaftSettingsReconcilerDependencies) {
    this.#options = options;
    this.#opened = options.opened;
  }

  /** The current unlock key of the storage keys (undefined while they are not sealed), and the earlier unlock keys. */
  get unlockKeys(): Pick<OpenedKeys, 'unlockKey' | 'earlierUnlockKeys'> {
    return this.#opened;
  }

  async start(): Promise<void> {
    const { store, raft } = this.#options;
    const inUse = new Set(await raft.keyIdsInUse());
    const { keys } = this.#opened;
    const needed = keys.filter((key, position) => position === 0 || inUse.has(key.id));
    if (needed.length < keys.length) this.#write({ ...this.#opened, keys: needed });
    this.#stop = store.watch(({ changes, isSnapshot }) => {
      if (isSnapshot) this.#follow(store.view().cluster);
      for (const change of changes) if (change.table === 'clusters') this.#follow(change.after);
    });
    this.#follow(store.view().cluster);
  }

  stop(): void {
    this.#stop?.();
  }

  #follow(cluster: Readonly<Cluster> | undefined): void {
    if (cluster === undefined) return;
    const { raft, log } = this.#options;
    try {
      const settings = { ...snapshotSettings(cluster), ...this.#lock(cluster.unlockKey || undefined) };
      raft.adjust(settings).catch((error: unknown) => {
        log('error', "cannot apply the cluster's Raft settings", { error });
      });
    } catch (error) {
      log(
        'error',
        "cannot save the keys that encrypt this manager's data; retrying when the cluster's settings next change",
        { error },
      );
    }
  }

  /** Writes the key file synchronously, so that it is on disk before this manager acknowledges the change. */
  #lock(unlockKey: string | undefined): Pick<RaftSettings, 'keys'> {
    const { keys, earlierUnlockKeys: earlier, unlockKey: before } = this.#opened;
    if (unlockKey === before) return {};
    this.#write({
      unlockKey,
      // When autolock is turned on, write with a new key, because the old one was stored unencrypted on this disk.
      keys: before === undefined ? [makeStorageKey(), ...keys] : keys,
      earlierUnlockKeys: before === undefined ? earlier : [before, ...earlier].slice(0, earlierUnlockKeysMax),
    });
    return { keys: [...this.#opened.keys] };
  }

  #write(opened: OpenedKeys): void {
    writeStorageKeys(this.#options.stateDir, opened, opened.unlockKey);
    this.#opened = opened;
  }
}

/** Leaves out absent settings, and a snapshot interval of zero. For the other two, zero is a valid value. */
function snapshotSettings({ spec }: Readonly<Cluster>): RaftSettings {
  const { SnapshotInterval, KeepOldSnapshots, LogEntriesForSlowFollowers } = spec.Raft ?? {};
  return {
    ...(SnapshotInterval ? { snapshotEntries: SnapshotInterval } : {}),
    ...(KeepOldSnapshots === undefined ? {} : { keptSnapshots: KeepOldSnapshots }),
    ...(LogEntriesForSlowFollowers === undefined ? {} : { keptEntries: LogEntriesForSlowFollowers }),
  };
}
