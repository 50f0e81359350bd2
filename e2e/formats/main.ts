/**
 * Creates the fixture of a storage format: `node dist/e2e/formats/main.js TREE FILE`, where TREE is a built worktree of
 * the version, and FILE is the archive to create. Needs musl-gcc, which makes the demo image seven times smaller. Run
 * it once for each format. The tests start every later version on the fixture.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TestCluster } from '../harness/cluster.js';
import { expireIdentity, rotateToOldRoot } from '../harness/expiry.js';
import { pack } from './archive.js';
import { claimIndex, fill, look, storedCluster, storedManagers } from './contents.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
/**
 * Old enough that the fixture also works on a machine whose clock is behind, and that the node certificates have
 * expired on every machine.
 */
const rootAgeDays = 1_000;
const identityAgeDays = 900;

async function main([tree, file]: string[]): Promise<void> {
  if (tree === undefined || file === undefined) throw new Error('usage: main.js TREE FILE');
  const cluster = new TestCluster(storedCluster, 0, storedManagers);
  cluster.program = resolve(tree, 'dist/programs/enxame.js');
  const scratch = mkdtempSync(join(tmpdir(), 'enxame-formats-'));
  try {
    cluster.images = smallImages(scratch);
    await cluster.purge();
    claimIndex();
    await cluster.start();
    const root = await rotateToOldRoot(cluster, rootAgeDays);
    await fill(cluster, scratch);
    const seen = await look(cluster);
    await cluster.down();
    for (let node = 1; node <= storedManagers; node++)
      await expireIdentity(join(cluster.stateDir, `node-${node}`), root, identityAgeDays);
    writeFileSync(join(cluster.stateDir, 'seen.json'), JSON.stringify(seen, null, 2));
    await pack(cluster.stateDir, file);
  } finally {
    await cluster.end();
    rmSync(scratch, { recursive: true, force: true });
  }
}

function smallImages(scratch: string): string {
  const folder = join(scratch, 'images');
  const env = { ...process.env, CC: 'musl-gcc' };
  execFileSync(process.execPath, [join(root, 'deploy/demo/build-image.mjs'), folder], { env });
  return folder;
}

await main(process.argv.slice(2));
