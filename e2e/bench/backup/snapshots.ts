/**
 * Takes many snapshots of one workload, using the agent's own code and real containers. Each snapshot is checked
 * without being uploaded.
 */
import { eventually } from '#libs/concurrency/testing';
import { formatBytes } from '#libs/model';
import { createVolumeStore, type ContainerConfig } from '#libs/runtime';
import { execFile, execFileSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Snapshots } from '../../../apps/agent/src/engine/volumes/snapshots.js';
import { makeLoopDisk, type FileSystem } from '../../../libs/images/src/testing/loop-disk.js';
import { RuntimeFixture } from '../../../libs/runtime/src/testing/runtime-fixture.js';
import { machineLoad, spread, summarize } from '../figures.js';
import { watchPeakMemory } from './peak-memory.js';
import { workloadImage, workloadUid, type Workload } from './workloads.js';

interface Plan {
  count: number;
  medianPauseMsMax: number;
  /** The file system to create on a loop device. If unset, /var/tmp is used. */
  fileSystem?: FileSystem;
}

export async function benchSnapshots(workload: Workload, plan: Plan): Promise<void> {
  const disk = plan.fileSystem && makeLoopDisk(plan.fileSystem, 8_000);
  // /tmp may be in memory.
  const stateDir = mkdtempSync(join(disk?.directory ?? '/var/tmp', 'enxame-snapshots-'));
  const fixture = await RuntimeFixture.make();
  try {
    await measure(fixture, stateDir, workload, plan);
  } finally {
    await fixture.end();
    rmSync(stateDir, { recursive: true, force: true });
    disk?.end();
  }
}

async function measure(
  fixture: RuntimeFixture,
  stateDir: string,
  workload: Workload,
  { count, medianPauseMsMax, fileSystem }: Plan,
): Promise<void> {
  const { runtime } = fixture;
  const [image, layer] = [workloadImage(), join(stateDir, 'image')];
  mkdirSync(layer);
  execFileSync('tar', ['-xC', layer], { input: image.archive });
  const container = (script: string, source?: string): ContainerConfig =>
    fixture.shell(`set -e; ${script}`, {
      rootLayers: [layer],
      user: 'postgres',
      env: [`PATH=${image.path}`],
      shmBytes: 64 << 20,
      mounts: source
        ? [{ type: 'volume', name: 'data', source, target: '/data', readOnly: false, copyUp: false }]
        : [],
    });
  const volumes = createVolumeStore({ stateDir, nowMs: Date.now, usedBy: () => [] });
  await volumes.start();
  const { source } = await volumes.create({ name: 'data' });
  chownSync(source, workloadUid, workloadUid);
  const server = await fixture.start(container(workload.server, source));
  const isRunning = (id = server): boolean => runtime.get(id)?.phase === 'running';
  await eventually(
    'the data',
    600_000,
    async () => !isRunning() || (await fixture.exec(server, ['test', '-e', '/tmp/ready'])) === '[0]',
  );
  if (!isRunning()) throw new Error(await fixture.output(server));
  const client = await fixture.start({
    ...container(workload.client ?? 'sleep 1d'),
    namespaces: { network: { container: server } },
  });
  const snapshots = new Snapshots({ volumes, runtime, nowMs: Date.now, log: console.error });
  const request = { volumes: ['data'], maxPauseMs: 10_000, signal: new AbortController().signal };
  const stopWatching = watchPeakMemory(process.pid);
  const [pauses, copyPauses]: [number[], number[]] = [[], []];
  let [sound, bytes, writes] = [0, 0, [0, 0]];
  for (let taken = 0; taken < count; taken++) {
    writes = await eventually('more writes', 60_000, async () => {
      const now = (await fixture.exec(server, ['sh', '-c', workload.progress]))
        .replace('\n[0]', '')
        .split('\n')
        .map(Number);
      return now.every((each, index) => each > writes[index]!) ? now : undefined;
    });
    // Only root can enter a view, and a database must write to recover.
    const writable = join(stateDir, 'writable');
    const { exitCode, output } = await snapshots.withView(request, async ({ pauseMs, volumes: [view] }) => {
      pauses.push(pauseMs);
      bytes = view!.bytes;
      rmSync(writable, { recursive: true, force: true });
      await promisify(execFile)('cp', ['-a', view!.directory, writable]);
      return fixture.result(container(`set -- ${writes.join(' ')}; ${workload.check}`, writable));
    });
    if (exitCode === 0) sound++;
    else console.log(`Snapshot ${taken + 1} failed its check: ${output}`);
    if (taken % 2 === 0)
      copyPauses.push(await snapshots.withSnapshot(request, async ({ pauseMs }) => pauseMs));
  }
  await snapshots.stop();
  const errors =
    (await fixture.output(client)) || (isRunning() && isRunning(client) ? '' : 'a writer exited');
  const summary = summarize(pauses);
  console.log(`\n${workload.title}${fileSystem ? ` on ${fileSystem}` : ''}, ${formatBytes(bytes)} (load ${machineLoad()})
  sound snapshots  ${sound} of ${count}, over ${writes.join(' + ')} writes; ${pauses.length - count} taken again
  client errors    ${errors || 'none'}
  pause in ms      ${spread(summary)}; aim: median under ${medianPauseMsMax}${summary.median < medianPauseMsMax ? '' : ' (not met)'}
  with full copies ${spread(summarize(copyPauses))}
  copier's memory  ${stopWatching()('enxame-unpack')}`);
  if (sound < count || errors) process.exitCode = 1;
}
