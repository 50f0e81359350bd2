/** Looks at the host paths of a standby's services. One on a lost network share must not stop the rounds. */
import { isMissing } from '#libs/files';
import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

type Kind = 'directory' | 'file' | 'missing' | 'unreadable';

const answerWaitMs = 5_000;
/** A call that hangs occupies one of Node.js's few threads, so it is not repeated until it has returned. */
const pending = new Map<string, Promise<Kind>>();

export function kindOf(path: string): Promise<Kind> {
  const asking =
    pending.get(path) ??
    stat(path)
      .then(
        (found): Kind => (found.isDirectory() ? 'directory' : 'file'),
        (error: unknown): Kind => (isMissing(error) ? 'missing' : 'unreadable'),
      )
      .finally(() => pending.delete(path));
  pending.set(path, asking);
  return Promise.race([asking, sleep<Kind>(answerWaitMs, 'unreadable', { ref: false })]);
}
