/**
 * The storage's worker thread. Its synchronous writes do not block the main thread, and a busy thread pool does not
 * delay them.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { DiskStorage, failure } from './disk-storage.js';
import { nodeDisk } from './node-disk.js';
import { type MailboxEnd, serveMailbox } from './mailbox.js';
import type { StorageOptions, StorageReply } from './storage.js';
import type { Found } from './wal-content.js';

export interface WorkerData {
  options: StorageOptions;
  mailbox: MailboxEnd;
}

export type WorkerReply =
  | StorageReply
  | { kind: 'opened'; found: Found; payloads: readonly Uint8Array<ArrayBuffer>[] };

const port = parentPort;
if (port === null) throw new Error('internal error: the Raft storage was started outside a worker thread');
const { options, mailbox } = workerData as WorkerData;

function reply(message: WorkerReply, transfer: readonly ArrayBuffer[] = []): void {
  port?.postMessage(message, transfer);
}

try {
  const { storage, found, payloads } = DiskStorage.open(nodeDisk, options);
  // Transfer the buffers instead of copying them, so that the log is in memory only once.
  const buffers = payloads.map((payload) => payload.buffer);
  reply({ kind: 'opened', found, payloads }, buffers);
  serveMailbox(mailbox, (request) => {
    const answer = storage.handle(request);
    const isLast = request.kind === 'close' || (answer.kind === 'failed' && answer.isFatal);
    return { reply: answer, isLast };
  });
} catch (error) {
  reply(failure(options.dir, error, true));
}
