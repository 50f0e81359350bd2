/** What a backup costs after 1% of the files have changed, beside plain restic on the live directory. The volume fills 70% of its disk. */
import { findRestic } from '#libs/configuration';
import { formatBytes } from '#libs/model';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { makeLoopDisk, type FileSystem } from '../../../libs/images/src/testing/loop-disk.js';
import { busyboxImage, loadBusybox } from '../../harness/busybox-image.js';
import { enxameMain, run, TestCluster } from '../../harness/cluster.js';
import { machineLoad, summarize } from '../figures.js';

const fileBytes = 100 << 10;
const filesPerFolder = 100;
const rounds = 3;
const timeoutMs = 3_600_000;

export async function benchSecondBackup(type: FileSystem, volumeMb: number): Promise<void> {
  const cluster = new TestCluster('bench-second', 0);
  const disk = makeLoopDisk(type, Math.round(volumeMb / 0.7));
  const outside = mkdtempSync('/var/tmp/enxame-target-');
  let volumes: string | undefined;
  try {
    await cluster.up();
    volumes = join(await cluster.docker(['info', '-f', '{{.DockerRootDir}}']), 'volumes');
    execFileSync('mount', ['--bind', disk.directory, volumes]);
    console.log(`\nA second backup on ${type} (load ${machineLoad()})`);
    await compare(cluster, { volume: join(volumes, 'uploads/_data'), outside, volumeMb });
  } finally {
    if (volumes !== undefined) await run('umount', ['--lazy', volumes]);
    await cluster.end();
    disk.end();
    rmSync(outside, { recursive: true });
  }
}

async function compare(
  cluster: TestCluster,
  { volume, outside, volumeMb }: { volume: string; outside: string; volumeMb: number },
): Promise<void> {
  const env = {
    ...cluster.dockerEnvironment(),
    RESTIC_PASSWORD: 'bench',
    RESTIC_CACHE_DIR: join(outside, 'cache'),
  };
  const timed = async (program: string, args: string[]): Promise<{ ms: number; stdout: string }> => {
    const startMs = performance.now();
    const { code, stdout, stderr } = await run(program, args, { env, timeoutMs });
    if (code !== 0) throw new Error(`${args.join(' ')}: ${stdout}${stderr}`);
    return { ms: performance.now() - startMs, stdout };
  };
  const enxame = (words: string): ReturnType<typeof timed> =>
    timed(process.execPath, [enxameMain, ...words.split(' ')]);
  const restic = (...args: string[]): ReturnType<typeof timed> => timed(findRestic()!, args);
  const plain = ['-r', join(outside, 'plain')];
  mkdirSync(join(outside, 'target'));
  await Promise.all([
    loadBusybox(cluster, 1),
    enxame(`backup target set ${outside}/target`),
    restic(...plain, 'init'),
  ]);
  await cluster.docker(
    `service create -d --no-resolve-image --stop-grace-period 0s --name site --mount src=uploads,dst=/data ${busyboxImage} sleep 1d`.split(
      ' ',
    ),
  );
  await cluster.allRunning('site', 1, 60_000);

  const folders = Math.round((volumeMb * 2 ** 20) / fileBytes / filesPerFolder);
  const volumeBytes = folders * filesPerFolder * fileBytes;
  /** Writes the file with this number in every directory. */
  const write = (file: number): void => {
    for (let folder = 0; folder < folders; folder++) {
      mkdirSync(join(volume, `${folder}`), { recursive: true });
      writeFileSync(join(volume, `${folder}/${file}`), randomBytes(fileBytes));
    }
  };
  for (let file = 0; file < filesPerFolder; file++) write(file);
  await sleep(3_000);
  const first = [await enxame('volume backup uploads'), await restic(...plain, 'backup', volume)];

  const [ours, theirs, written]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    write(round);
    // Files that change in the last seconds before a backup are read by the next one too.
    await sleep(3_000);
    const before = writtenBytes(volume);
    ours.push((await enxame('volume backup uploads')).ms);
    written.push(writtenBytes(volume) - before);
    theirs.push((await restic(...plain, 'backup', volume)).ms);
  }

  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  const [oursMs, theirsMs] = [summarize(ours).median, summarize(theirs).median];
  const share = (100 * Math.max(...written)) / volumeBytes;
  const verdict = (isMet: boolean): string => (isMet ? '' : ' (not met)');
  console.log(`  volume         ${formatBytes(volumeBytes)} in ${(folders * filesPerFolder).toLocaleString('en')} files
  first backup   ${seconds(first[0]!.ms)}, plain restic ${seconds(first[1]!.ms)}
  later backups  ${seconds(oursMs)}, plain restic ${seconds(theirsMs)}: ${(oursMs / theirsMs).toFixed(1)} times as long; aim at 10 GB: at most 2${verdict(oursMs <= 2 * theirsMs)}
  disk writes    ${share.toFixed(2)}% of the volume; aim: under 5%${verdict(share < 5)}`);

  // The figures come first, because this restore takes minutes.
  rmSync(join(outside, 'plain'), { recursive: true });
  env.RESTIC_PASSWORD = (await enxame('backup key volumes/uploads')).stdout.trim();
  const restored = join(outside, 'restored');
  await restic(
    '-r',
    join(outside, 'target/volumes/uploads'),
    'restore',
    'latest',
    '--tag=complete',
    '--target',
    restored,
  );
  await timed('diff', ['-r', restored, volume]);
  console.log('  restore        plain restic restores the volume exactly');
}

/** Returns the total number of bytes written to the loop device that holds this directory. */
function writtenBytes(directory: string): number {
  execFileSync('sync', ['--file-system', directory]);
  const { dev } = statSync(directory);
  const fields = readFileSync(`/sys/dev/block/${(dev >> 8) & 0xfff}:${dev & 0xff}/stat`, 'utf8')
    .trim()
    .split(/\s+/);
  return Number(fields[6]) * 512;
}
