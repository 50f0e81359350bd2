/**
 * Connects a hijacked connection to a process. Output is sent framed or raw, and input carries stdin and the detach
 * keys.
 */
import { multiplexFrame } from '#libs/docker-api';
import type { Duplex, Readable, Writable } from 'node:stream';
import { DetachKeys } from './detach-keys.js';

export interface BridgedProcess {
  stdin: Writable;
  stdout: Readable;
  stderr: Readable;
  /** Resolves when everything has been delivered to the two streams. */
  ended: Promise<unknown>;
}

export interface BridgeOptions {
  connection: Duplex;
  process: BridgedProcess;
  /** True to multiplex stdout and stderr in frames. False to send raw bytes, as for a terminal. */
  framed: boolean;
  /** True if the detach keys apply, which needs a terminal. */
  detachable: boolean;
  stdin: boolean;
  stdout: boolean;
  stderr: boolean;
  detachKeys: string;
}

/** Resolves when the process has ended, or when the client disconnects or sends the detach keys. */
export async function bridge(options: BridgeOptions): Promise<'ended' | 'left'> {
  const { connection, process } = options;
  const stops: (() => void)[] = [];
  const left = new Promise<'left'>((resolve) => {
    connection.once('close', () => resolve('left'));
    // A connection error just means that the client has left, so the error is not reported.
    connection.on('error', () => resolve('left'));
    // If the connection closed while the process was being prepared, its `close` event has already been missed.
    if (connection.destroyed && !connection.writableFinished) resolve('left');
    stops.push(readInput(options, () => resolve('left')));
  });
  const outputs = [
    options.stdout
      ? pump(process.stdout, connection, options.framed ? 1 : undefined)
      : discard(process.stdout),
    options.stderr
      ? pump(process.stderr, connection, options.framed ? 2 : undefined)
      : discard(process.stderr),
  ];
  stops.push(...outputs.map(({ stop }) => stop));
  const ended = process.ended
    .then(() => Promise.all(outputs.map(({ done }) => done)))
    .then(() => 'ended' as const);
  const outcome = await Promise.race([ended, left]);
  for (const stop of stops) stop();
  connection.end();
  // Discard further input, which would otherwise hold the connection open.
  connection.resume();
  return outcome;
}

function readInput(options: BridgeOptions, leave: () => void): () => void {
  const { connection, process, stdin } = options;
  const keys = options.detachable && stdin ? new DetachKeys(options.detachKeys) : undefined;
  const onData = (chunk: Buffer): void => {
    if (!stdin) return;
    const passed = keys === undefined ? { data: chunk, detach: false } : keys.filter(chunk);
    if (passed.data.length > 0 && process.stdin.writable && !process.stdin.write(passed.data)) {
      connection.pause();
      process.stdin.once('drain', () => connection.resume());
    }
    if (passed.detach) leave();
  };
  const onEnd = (): void => {
    if (stdin) process.stdin.end();
  };
  // Keep showing the output even if the program has closed its stdin.
  process.stdin.on('error', () => connection.resume());
  connection.on('data', onData);
  connection.once('end', onEnd);
  // The client may have closed its side before these listeners were added.
  if (connection.readableEnded) onEnd();
  return () => {
    connection.off('data', onData);
    connection.off('end', onEnd);
  };
}

function pump(
  from: Readable,
  to: Duplex,
  stream: 1 | 2 | undefined,
): { done: Promise<void>; stop: () => void } {
  const onDrain = (): void => void from.resume();
  const onData = (chunk: Buffer): void => {
    if (!to.writable) return;
    if (!to.write(stream === undefined ? chunk : multiplexFrame(stream, chunk))) from.pause();
  };
  from.on('data', onData);
  to.on('drain', onDrain);
  return {
    done: endOf(from),
    stop() {
      from.off('data', onData);
      to.off('drain', onDrain);
      from.resume();
    },
  };
}

function discard(from: Readable): { done: Promise<void>; stop: () => void } {
  from.resume();
  return { done: endOf(from), stop: () => undefined };
}

function endOf(stream: Readable): Promise<void> {
  if (stream.readableEnded || stream.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    stream.once('end', resolve);
    stream.once('close', resolve);
    stream.once('error', () => resolve());
  });
}
