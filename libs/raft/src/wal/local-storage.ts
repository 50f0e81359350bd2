/**
 * Runs the storage in the caller's thread on any `Disk`, so that a simulation can decide when each request is executed.
 */
import type { Disk } from './disk.js';
import { DiskStorage, readNewestSnapshot } from './disk-storage.js';
import { QueuedStorage } from './queued-storage.js';
import type { OpenStorage, StorageChannel } from './storage.js';
import { contentOf } from './wal-content.js';

/** `schedule` must run the work later, in order. Work that it never runs counts as lost in a crash. */
export function localStorage(disk: Disk, schedule: (work: () => void) => void): OpenStorage {
  return async (options, events) => {
    const { storage, found, payloads } = DiskStorage.open(disk, options);
    const channel: StorageChannel = {
      send: (request, done) => schedule(() => done(storage.handle(request))),
      end: async () => undefined,
    };
    return {
      storage: new QueuedStorage(channel, events, options, (now) => readNewestSnapshot(disk, now)),
      content: contentOf(found, payloads),
    };
  };
}
