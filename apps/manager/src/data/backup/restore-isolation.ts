/**
 * Handles the first start of a manager that was restored from a backup. If the original cluster is still running, the
 * restored manager stays isolated: it opens no port, starts no task and calls no node, because it would treat the live
 * managers as workers.
 */
import { replaceDurablySync } from '#libs/files';
import type { Log } from '#libs/log';
import {
  managerFailureFile,
  restoredFile,
  type ManagerFailure,
  type NodeConfig,
  type RestoredManager,
} from '#libs/model';
import { findRunningManager } from '#libs/pki';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Returns false if the original cluster is still running, and writes the reason to a file for the agent. */
export async function mayBegin(
  config: Pick<NodeConfig, 'stateDir' | 'managerSocket'>,
  log: Log,
): Promise<boolean> {
  const file = join(config.stateDir, restoredFile);
  if (!existsSync(file)) return true;
  const restored = JSON.parse(readFileSync(file, 'utf8')) as RestoredManager;
  const answered = restored.answered ?? (await findRunningManager(restored.managers, restored.clusterId));
  if (answered === undefined) {
    log('info', 'no manager of the original cluster responded, so the restored cluster is taking over', {
      asked: restored.managers,
    });
    rmSync(file);
    return true;
  }
  // Persist the result, because the original cluster may be unreachable at the next start.
  replaceDurablySync(file, JSON.stringify({ ...restored, answered }));
  const failure: ManagerFailure = { code: 'failed-precondition', message: apartWords(answered) };
  log('warn', failure.message, { manager: answered });
  writeFileSync(managerFailureFile(config), JSON.stringify(failure));
  return false;
}

function apartWords(answered: string): string {
  return (
    `This cluster was restored from a backup and stays isolated: the manager at ${answered} responded after the restore, so the original ` +
    'cluster may still be running. To replace it, or if it is gone by now, stop this node and restore with --take-over'
  );
}
