/** Calls to the manager process beside this agent, over its private socket. */
import { readText, send } from '#libs/http';
import { EnxameError, managerFailureFile, type ManagerFailure, type NodeConfig } from '#libs/model';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';

const probeWaitMs = 10_000;
const answerBytesMax = 64 * 1024 * 1024;

export interface ManagerCall {
  method: 'GET' | 'POST' | 'DELETE';
  /** Path with its query. */
  path: string;
  body?: unknown;
  waitMs: number;
}

export interface ManagerAnswer {
  status: number;
  /** Undefined for an empty answer. */
  body: unknown;
}

/** Sends and reads JSON. Rejects with `unavailable` when nobody listens or the answer is none; any status resolves. */
export async function callManager(
  socketPath: string,
  { method, path, body, waitMs }: ManagerCall,
): Promise<ManagerAnswer> {
  const content = body !== undefined && {
    body: JSON.stringify(body),
    headers: { 'content-type': 'application/json' },
  };
  try {
    const answer = await send({ socketPath, method, path, timeoutMs: waitMs, ...content });
    const text = await readText(answer, answerBytesMax);
    return { status: answer.statusCode ?? 500, body: text === '' ? undefined : JSON.parse(text) };
  } catch (cause) {
    throw new EnxameError('unavailable', `cannot reach ${socketPath}: ${(cause as Error).message}`, {
      cause,
    });
  }
}

/** Why the manager could not go on. Undefined when it left no word, or is just writing it. */
export function readManagerFailure(config: Pick<NodeConfig, 'managerSocket'>): ManagerFailure | undefined {
  try {
    return JSON.parse(readFileSync(managerFailureFile(config), 'utf8')) as ManagerFailure;
  } catch {
    // No file is the usual case: the manager is running, or only starting.
    return undefined;
  }
}

/** True when a process listens on the socket. */
export function isListening(socketPath: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(socketPath);
    const done = (listening: boolean): void => {
      socket.destroy();
      resolve(listening);
    };
    socket.setTimeout(probeWaitMs, () => done(false));
    socket.once('connect', () => done(true));
    socket.once('error', () => done(false));
  });
}
