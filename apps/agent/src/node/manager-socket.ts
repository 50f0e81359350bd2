/** Calls to this node's manager process, over its private socket. */
import { readText, send } from '#libs/http';
import { EnxameError, managerFailureFile, type ManagerFailure, type NodeConfig } from '#libs/model';
import { readFileSync } from 'node:fs';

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
  /** Undefined if the response body is empty. */
  body: unknown;
}

/**
 * Sends and receives JSON. Resolves for any HTTP status. Rejects with `unavailable` if the manager is not listening or
 * the response is invalid.
 */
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

/** Returns why the manager failed. Undefined if it recorded no failure, or is still writing the file. */
export function readManagerFailure(config: Pick<NodeConfig, 'managerSocket'>): ManagerFailure | undefined {
  try {
    return JSON.parse(readFileSync(managerFailureFile(config), 'utf8')) as ManagerFailure;
  } catch {
    // Usually the file does not exist, because the manager is running or starting.
    return undefined;
  }
}
