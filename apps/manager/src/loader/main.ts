/**
 * `manager.js`: runs the manager's bundle with the code that V8 compiled in the previous run. Compiling is a third of the time
 * until a restarted manager answers. Node.js 20 has no such cache for modules, so the bundle is a script.
 */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';

/** Set by the bundler. It also makes this file differ between builds, which is how the agent notices an upgrade. */
declare const bundleHash: string;

/** By then the manager has compiled what it needs for starting. */
const saveAfterMs = 5_000;
const checksumBytes = 32;
const cacheFile = process.env['ENXAME_CODE_CACHE'];
const bundleUrl = new URL('manager-bundle.js', import.meta.url);

/** V8 would run a damaged cache, or one of another build that has the same length. */
function checksumOf(code: Buffer): Buffer {
  return createHash('sha256').update(bundleHash).update(code).digest();
}

function readCache(file: string): Buffer | undefined {
  try {
    const content = readFileSync(file);
    const code = content.subarray(checksumBytes);
    return checksumOf(code).equals(content.subarray(0, checksumBytes)) ? code : undefined;
  } catch {
    return undefined;
  }
}

function saveCache(file: string, code: Buffer): void {
  try {
    writeFileSync(file, Buffer.concat([checksumOf(code), code]), { mode: 0o600 });
  } catch {
    // Without a cache the next start only takes longer.
  }
}

function run(): void {
  const cachedData = cacheFile === undefined ? undefined : readCache(cacheFile);
  const script = new Script(readFileSync(bundleUrl, 'utf8'), {
    filename: fileURLToPath(bundleUrl),
    cachedData,
  });
  if (cacheFile !== undefined && (cachedData === undefined || script.cachedDataRejected))
    setTimeout(() => saveCache(cacheFile, script.createCachedData()), saveAfterMs).unref();
  const main = script.runInThisContext() as (require: NodeJS.Require, bundleUrl: string) => void;
  main(createRequire(bundleUrl), bundleUrl.href);
}

run();
