/**
 * Applies the cluster's settings to this manager's Raft log: storage keys are sealed under the unlock key while autolock is
 * on, snapshots are made as often and kept as many as the user wants.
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

/** More changes than can happen before an agent has sealed its own key again. */
const earlierUnlockKeysMax = 100;

export class RaftSettingsReconciler {
  readonly #options: RaftSettingsReconcilerDependencies;
  /** As it is on disk. */
  #opened: OpenedKeys;
  #stop: (() => void) | undefined;

  constructor(options: RaftSettingsReconcilerDependencies) {
    this.#options = options;
    this.#opened = options.opened;
  }

  /** Unlock key of the storage keys, undefined while they are not sealed; and earlier ones. */
  get unlockKeys(): Pick<OpenedKeys, 'unlockKey' | 'earlierUnlockKeys'> {
    return this.#opened;
  }

  async start(): Promise<void> {
    const { store, raft } = this.#options;
    const inUse = new Set(await raft.keyIdsInUse());
    const { keys } = this.#opened;
    const needed = keys.filter((key, position) => position === 0 || inUse.has(key.id));
    if (needed.length < keys.length) this.#write({ ...this.#opened, keys: needed });
    this.#stop = store.watch(({ changes }) => {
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

  /** The file is on disk before the change is acknowledged to whoever asked this manager for it. */
  #lock(unlockKey: string | undefined): Pick<RaftSettings, 'keys'> {
    const { keys, earlierUnlockKeys: earlier, unlockKey: before } = this.#opened;
    if (unlockKey === before) return {};
    this.#write({
      unlockKey,
      // A key that was in the open on this disk is not the one to write with any more.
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

/** Settings that are zero or absent keep their defaults. */
function snapshotSettings({ spec }: Readonly<Cluster>): RaftSettings {
  const { SnapshotInterval, KeepOldSnapshots, LogEntriesForSlowFollowers } = spec.Raft ?? {};
  return {
    ...(SnapshotInterval ? { snapshotEntries: SnapshotInterval } : {}),
    ...(KeepOldSnapshots === undefined ? {} : { keptSnapshots: KeepOldSnapshots }),
    ...(LogEntriesForSlowFollowers === undefined ? {} : { keptEntries: LogEntriesForSlowFollowers }),
  };
}
