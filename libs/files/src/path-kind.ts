/** Looks at users' paths. One on a network share that hangs must stop neither the process nor its other file calls. */
import { EnxameError } from '#libs/model';
import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { isMissing } from './disk-error.js';

type Kind = 'directory' | 'file' | 'missing' | 'unreadable' | 'silent';

/** A call that hangs occupies one of Node.js's few threads, so only so many run in this process. */
const ownCallsMax = 2;
/** How long a call waits for its turn before it starts a program instead. */
const turnMs = 200;
/** Enough for an automount, or for a disk that must spin up. */
const answerMs = 20_000;

/** A path is not asked again until it has answered. */
const pending = new Map<string, Promise<Kind>>();
const ownCalls = new Set<Promise<Kind>>();

export async function kindOf(path: string, waitMs = answerMs): Promise<Kind> {
  const asking = pending.get(path) ?? ask(path).finally(() => pending.delete(path));
  pending.set(path, asking);
  return within(waitMs, asking);
}

/** Call it before other file calls on the path. A missing or unreadable path is an answer too. */
export async function requireAnswer(path: string): Promise<Kind> {
  const kind = await kindOf(path);
  if (kind === 'silent')
    throw new EnxameError('unavailable', `the disk or network share at ${path} does not answer`);
  return kind;
}

async function ask(path: string): Promise<Kind> {
  while (ownCalls.size >= ownCallsMax)
    if ((await within(turnMs, Promise.race(ownCalls))) === 'silent') {
      await new Promise((resolve) => execFile('stat', ['-L', '--', path], resolve));
      break;
    }
  const call: Promise<Kind> = stat(path)
    .then(
      (found): Kind => (found.isDirectory() ? 'directory' : 'file'),
      (error: unknown): Kind => (isMissing(error) ? 'missing' : 'unreadable'),
    )
    .finally(() => ownCalls.delete(call));
  ownCalls.add(call);
  return call;
}

function within(ms: number, answer: Promise<Kind>): Promise<Kind> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms, 'silent');
    void answer.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
