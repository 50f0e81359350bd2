/** Runs the storage in a worker thread on this machine's disk, with the directory locked against other processes. */
import { Worker } from 'node:worker_threads';
import { EnxameError } from '#libs/model';
import { readNewestSnapshot } from './disk-storage.js';
import { type FolderLock, lockFolder } from './folder-lock.js';
import { nodeDisk } from './node-disk.js';
import { QueuedStorage } from './queued-storage.js';
import { Mailbox } from './mailbox.js';
import type { OpenStorage, StorageChannel, StorageReply, StorageRequest } from './storage.js';
import type { WorkerData, WorkerReply } from './storage-worker.js';
import { contentOf, type WalContent } from './wal-content.js';

export const threadStorage: OpenStorage = async (options, events) => {
  const lock = await lockFolder(options.dir);
  try {
    const mailbox = new Mailbox();
    const { worker, content } = await startWorker({ options, mailbox: mailbox.workerEnd });
    const channel = new ThreadChannel(worker, mailbox, lock);
    return {
      storage: new QueuedStorage(channel, events, options, (now) => readNewestSnapshot(nodeDisk, now)),
      content,
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
};

async function startWorker(workerData: WorkerData): Promise<{ worker: Worker; content: WalContent }> {
  const worker = new Worker(new URL('./storage-worker.js', import.meta.url), {
    workerData,
    transferList: [workerData.mailbox.port],
  });
  try {
    const content = await new Promise<WalContent>((resolve, reject) => {
      worker.once('error', reject);
      worker.once('message', (reply: WorkerReply) => {
        if (reply.kind === 'opened') {
          resolve(contentOf(reply.found, reply.payloads));
        } else if (reply.kind === 'failed') {
          reject(new EnxameError(reply.code, reply.message));
        } else {
          reject(
            new Error(
              `internal error: the Raft storage thread sent an unexpected first reply of type "${reply.kind}"`,
            ),
          );
        }
      });
    });
    worker.removeAllListeners('message');
    worker.removeAllListeners('error');
    return { worker, content };
  } catch (error) {
    await worker.terminate();
    throw error;
  }
}

class ThreadChannel implements StorageChannel {
  #death: Extract<StorageReply, { kind: 'failed' }> | undefined;
  readonly #worker: Worker;
  readonly #mailbox: Mailbox;
  readonly #lock: FolderLock;

  constructor(worker: Worker, mailbox: Mailbox, lock: FolderLock) {
    this.#worker = worker;
    this.#mailbox = mailbox;
    this.#lock = lock;

    worker.on('error', (error) =>
      this.#die({
        kind: 'failed',
        code: 'internal',
        message: `the Raft storage thread crashed: ${error.message}`,
        isFatal: true,
      }),
    );
  }

  send(request: StorageRequest, done: (reply: StorageReply) => void): void {
    const death = this.#death;
    if (death !== undefined) return queueMicrotask(() => done(death));
    this.#mailbox.send(request, (reply) => {
      done(reply);
      if (reply.kind === 'failed' && reply.isFatal) this.#die(reply);
    });
  }

  async end(): Promise<void> {
    await this.#worker.terminate();
    this.#mailbox.end(ended);
    await this.#lock.release();
  }

  #die(death: Extract<StorageReply, { kind: 'failed' }>): void {
    this.#death ??= death;
    this.#mailbox.end(death);
  }
}

const ended: StorageReply = {
  kind: 'failed',
  code: 'unavailable',
  message: 'the raft storage is closed',
  isFatal: true,
};
