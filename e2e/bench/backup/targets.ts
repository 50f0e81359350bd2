/** The whole path on a cluster: backs up busy databases to each kind of target, restores them and checks the result. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { startS3, startSftp, type TestTarget } from '../../harness/backup-targets.js';
import { enxameMain, eventually, run, TestCluster } from '../../harness/cluster.js';
import { machineLoad } from '../figures.js';
import { watchPeakMemory } from './peak-memory.js';
import { workloadImage, type Workload } from './workloads.js';

const timeoutMs = 600_000;
const image = 'workloads:1';

async function startDirectory(): Promise<TestTarget> {
  const address = mkdtempSync('/var/tmp/enxame-target-');
  return { address, credentialsFile: '', stop: async () => rmSync(address, { recursive: true }) };
}

/** The keys of `workloads` are used as the names of the service and the volume. */
export async function benchTargets(workloads: Record<string, Workload>): Promise<void> {
  const cluster = new TestCluster('bench-backup', 0);
  try {
    await cluster.up();
    const { archive, path } = workloadImage();
    const env = { ...process.env, ...cluster.dockerEnvironment() };
    execFileSync('docker', ['import', '-c', 'USER postgres', '-c', `ENV PATH=${path}`, '-', image], {
      input: archive,
      env,
    });
    const trips = await Promise.all(
      Object.entries(workloads).map(([name, workload]) => serve(cluster, name, workload)),
    );
    for (const [kind, start] of Object.entries({
      'a directory': startDirectory,
      SFTP: startSftp,
      S3: startS3,
    })) {
      const { address, credentialsFile, stop } = await start(cluster);
      try {
        await enxame(
          cluster,
          `backup target set ${address}${credentialsFile && ` --credentials ${credentialsFile}`}`,
        );
        console.log(`\nBackups to ${kind} (load ${machineLoad()})`);
        for (const trip of trips) await trip();
      } finally {
        await stop();
      }
    }
  } finally {
    await cluster.end();
  }
}

async function enxame(cluster: TestCluster, words: string): Promise<{ lastLine: string; seconds: string }> {
  const startMs = performance.now();
  const { code, stdout, stderr } = await run(process.execPath, [enxameMain, ...words.split(' ')], {
    env: cluster.dockerEnvironment(),
    timeoutMs,
  });
  if (code !== 0) throw new Error(`enxame ${words}: ${stdout}${stderr}`);
  return {
    lastLine: stdout.trim().split('\n').at(-1)!,
    seconds: ((performance.now() - startMs) / 1000).toFixed(1),
  };
}

/** Starts the workload. Returns a function that backs it up and restores it once, and throws if anything is wrong. */
async function serve(cluster: TestCluster, name: string, workload: Workload): Promise<() => Promise<void>> {
  const shell = (words: string, script: string): Promise<string> =>
    cluster.docker([...words.split(' '), 'sh', '-ec', script], { timeoutMs });
  await shell(
    `service create -d --no-resolve-image --stop-grace-period 0s --name ${name} --mount src=${name},dst=/data ${image}`,
    workload.server,
  );
  const server = (await cluster.allRunning(name, 1, timeoutMs))[0]!.Status.ContainerStatus!.ContainerID;
  await shell(`exec ${server}`, 'until [ -e /tmp/ready ]; do sleep 0.2; done');
  const client = await shell(
    `run -d --stop-timeout 0 --network container:${server} ${image}`,
    workload.client ?? 'sleep 1d',
  );
  const progress = async (): Promise<string> =>
    (await shell(`exec ${server}`, workload.progress)).replaceAll('\n', ' ');
  await eventually('writes', 60_000, async () => (await progress()) !== '0');
  let count = 0;
  return async () => {
    const [writes, copy] = [await progress(), `${name}-${++count}`];
    const stopWatching = watchPeakMemory(cluster.agentPid(1));
    const backup = await enxame(cluster, `volume backup ${name}`);
    const memory = stopWatching();
    const restore = await enxame(cluster, `volume restore ${name} --as ${copy} --yes`);
    await shell(`run --rm -v ${copy}:/data ${image}`, `set -- ${writes}; ${workload.check}; rm -r /data/*`);
    const { stderr } = await cluster.tryDocker(['logs', client]);
    if (stderr !== '' || (await progress()) === writes)
      throw new Error(`the writes to ${name} have failed: ${stderr}`);
    console.log(`  ${backup.lastLine}
    sound, and no client error; backup ${backup.seconds} s, restore ${restore.seconds} s; memory: agent ${memory('self')}, restic ${memory('restic')}`);
  };
}
