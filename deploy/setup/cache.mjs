/** ~/.cache/enxame: results that take minutes to build or download, shared by all clones of a user. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'enxame');

const abandonedAfterMs = 24 * 3_600_000;

/**
 * Removes the directories that killed builds left behind. Recent ones are kept, because another clone may still be
 * building.
 */
function removeAbandoned() {
  for (const name of readdirSync(cache).filter((each) => each.startsWith('unfinished-'))) {
    const changedAtMs = statSync(join(cache, name), { throwIfNoEntry: false })?.ctimeMs ?? 0;
    if (Date.now() - changedAtMs > abandonedAfterMs)
      rmSync(join(cache, name), { recursive: true, force: true });
  }
}

/** Returns the directory for these inputs. If there is none yet, `fill` writes its contents. */
export function cachedDirectory(name, inputs, fill) {
  const hash = createHash('sha256').update(JSON.stringify(inputs)).digest('hex').slice(0, 12);
  const result = join(cache, `${name}-${hash}`);
  if (existsSync(result)) return result;
  mkdirSync(cache, { recursive: true });
  removeAbandoned();
  const unfinished = mkdtempSync(join(cache, 'unfinished-'));
  try {
    chmodSync(unfinished, 0o755);
    fill(unfinished);
    // Sync before the rename. Otherwise a power cut could leave a result with empty files, which is never rebuilt.
    spawnSync('sync', ['-f', unfinished]);
    // Another clone may have finished first.
    if (!existsSync(result)) renameSync(unfinished, result);
    return result;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}
