/** `npm run bench -- preview`: how soon a preview of a busy PostgreSQL answers, and what five idle ones cost the cluster. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeLoopDisk, type FileSystem } from '../../libs/images/src/testing/loop-disk.js';
import { TestCluster } from '../harness/cluster.js';
import { PreviewShop, shopImage } from '../harness/preview-shop.js';
import { machineLoad, spread, summarize } from './figures.js';

export async function benchPreview(isQuick: boolean): Promise<void> {
  for (const type of ['ext4', 'xfs'] as const)
    for (const scale of isQuick ? [4] : [4, 40])
      await withShop(type, scale, (shop) => timePreviews(shop, type));
  await withShop('xfs', 1, (shop, cluster) => measureIdle(shop, cluster, isQuick ? 20 : 60));
  console.log(`load ${machineLoad()}`);
}

async function withShop(
  type: FileSystem,
  scale: number,
  work: (shop: PreviewShop, cluster: TestCluster) => Promise<void>,
): Promise<void> {
  const cluster = new TestCluster('bench-preview', 1);
  const shop = new PreviewShop(cluster);
  await cluster.purge();
  const disk = makeLoopDisk(type, 8_000);
  // A cluster needs an empty directory, and the root of ext4 has lost+found.
  const empty = `${disk.directory}/cluster`;
  for (const directory of [empty, cluster.stateDir]) mkdirSync(directory, { recursive: true });
  execFileSync('mount', ['--bind', empty, cluster.stateDir]);
  try {
    await cluster.start(['--heartbeat-ms', '5000']);
    await shop.start(scale);
    await work(shop, cluster);
  } finally {
    shop.remove();
    await cluster.down();
    execFileSync('umount', ['--lazy', cluster.stateDir]);
    disk.end();
    await cluster.purge();
  }
}

/** The site's image is in the build cache, so its build takes almost no time. */
async function timePreviews(shop: PreviewShop, type: FileSystem): Promise<void> {
  await shop.query('shop', 'checkpoint');
  await shop.admin(
    `docker service create -d -q --no-resolve-image --init --name load --network shop_default ${shopImage} pgbench -n -h db -R 50 -T 3600`,
  );
  const samples: number[] = [];
  let size = '';
  for (let turn = 0; turn < 3; turn++) {
    const startedAtMs = performance.now();
    await shop.visit(await shop.branch.deploy(...shop.previewOptions('timed')));
    samples.push(performance.now() - startedAtMs);
    [size = ''] = /[\d.]+ [MG]B/.exec(await shop.admin('enxame preview ls')) ?? [];
    await shop.admin('enxame preview rm timed');
  }
  console.log(`${size} on ${type}, from the command to the first page: ${spread(summarize(samples))} ms`);
}

async function measureIdle(shop: PreviewShop, cluster: TestCluster, seconds: number): Promise<void> {
  const ticksOf = (pid: number): number =>
    readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /, '')
      .split(' ')
      .slice(11, 15)
      .reduce((sum, field) => sum + Number(field), 0);
  const ticks = (): number =>
    ticksOf(cluster.managerPid(1)) + ticksOf(cluster.agentPid(1)) + ticksOf(cluster.agentPid(2));
  const percent = async (): Promise<string> => {
    await sleep(30_000);
    const before = ticks();
    await sleep(seconds * 1_000);
    return ((ticks() - before) / seconds).toFixed(2);
  };
  const without = await percent();
  for (let number = 1; number <= 5; number++)
    await shop.branch.deploy(...shop.previewOptions(`pr-${number}`));
  console.log(
    `The manager and both agents use ${without} % of a core without previews, and ${await percent()} % with five`,
  );
}
