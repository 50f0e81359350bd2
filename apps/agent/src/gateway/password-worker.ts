/** The thread that compares passwords with their hashes. It answers each message with a boolean. */
import { parentPort } from 'node:worker_threads';
import { matchesHash } from './password-hashes.js';

parentPort?.on('message', ({ password, hash }: { password: Uint8Array; hash: string }) =>
  parentPort?.postMessage(matchesHash(Buffer.from(password), hash)),
);
