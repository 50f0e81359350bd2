/** Copies a directory that is in use, in passes that carry only the differences. See libs/images/native/transfer.h. */
import { defaultUnpackProgram } from '#libs/images';
import { spawn } from 'node:child_process';
import { dirname } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { finished } from './tree-archive.js';

export interface TreeSender {
  /** Nothing may write to the directory during the last pass. */
  sendPass(isLast: boolean): void;
  /** Resolves after the last pass. */
  ended: Promise<void>;
}

/** Starts the first pass. Does not end `output`. */
export function sendTree(directory: string, output: Writable, signal: AbortSignal): TreeSender {
  const sender = spawn(defaultUnpackProgram(), ['send', directory], { env: {} });
  // If the program exits early, its own message says why.
  sender.stdin.on('error', () => undefined);
  sender.stdout.pipe(output, { end: false });
  return {
    sendPass: (isLast) => void sender.stdin.write(isLast ? 'l' : 'p'),
    ended: finished(sender, signal),
  };
}

/** `directory` must be named `_data`, and be alone in its parent. `onPass` is called whenever a pass is on the disk. */
export function receiveTree(
  directory: string,
  input: Readable,
  onPass: () => void,
  signal: AbortSignal,
): Promise<void> {
  const receiver = spawn(defaultUnpackProgram(), ['receive', dirname(directory)], { env: {} });
  receiver.stdin.on('error', () => undefined);
  receiver.stdout.on('data', (lines: Buffer) => lines.forEach(() => onPass()));
  input.once('close', () => receiver.stdin.end()).pipe(receiver.stdin);
  // Unpipe now. Otherwise a later close of the program's stdin would pause `input` while the caller drains it.
  return finished(receiver, signal).finally(() => input.unpipe(receiver.stdin));
}
