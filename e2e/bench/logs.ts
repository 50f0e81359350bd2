/** `npm run bench -- logs`: `enxame logs --grep` through 1 GB of history, beside `zstdgrep` on the same lines. */
import { logTimeOf } from '#libs/model';
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { enxameMain, run, TestCluster } from '../harness/cluster.js';
import { machineLoad, printTable, summarize, type Row } from './figures.js';

const fileBytes = 10_000_000;
const needle = 'timeout';
const paths = ['/api/orders', '/api/cart/items', '/products', '/static/images', '/account/settings'];

/** Access logs as the agent stores them, with one match in each file. */
function writeHistory(folder: string, peerFile: string, files: number): void {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'service.json'), JSON.stringify({ id: 'bench', name: 'web' }));
  let seed = 1;
  const random = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
  let atMs = Date.now() - 2 * 86_400_000;
  for (let file = 0; file < files; file++) {
    const first = logTimeOf(atMs);
    let records = '';
    for (let line = 0; records.length < fileBytes; line++) {
      const request = `10.0.${random(8)}.${random(250)} "GET ${paths[random(paths.length)]}/${random(9_000)} HTTP/1.1"`;
      const outcome = line === 1_000 ? `504 upstream ${needle}` : `200 ${random(20_000)}`;
      const log = `${request} ${outcome} time=${random(300)}ms request=${random(2 ** 30).toString(16)}\n`;
      const time = logTimeOf((atMs += 10)).replace('000000Z', `${100_000 + random(900_000)}Z`);
      records += `${JSON.stringify({ log, stream: 'stdout', time })}\n`;
    }
    writeFileSync(join(folder, `task_1_${first}_${logTimeOf(++atMs)}.gz`), gzipSync(records));
    appendFileSync(peerFile, execFileSync('zstd', ['-c'], { input: records, maxBuffer: fileBytes }));
  }
}

export async function benchLogs(isQuick: boolean): Promise<void> {
  const files = isQuick ? 10 : 100;
  const cluster = new TestCluster('bench-logs', 0);
  const peerFile = join(cluster.stateDir, 'peer.zst');
  /** Also pings the agent meanwhile. */
  const measure = async (command: string, args: string[]): Promise<{ seconds: number; pingMs: number }> => {
    const seconds: number[] = [];
    const pings: number[] = [];
    for (let round = 0; round < 3; round++) {
      const startedAt = performance.now();
      const search = run(command, args, { env: cluster.dockerEnvironment() }).finally(() =>
        seconds.push((performance.now() - startedAt) / 1_000),
      );
      while (seconds.length === round) {
        const sentAt = performance.now();
        await cluster.ask(1, 'HEAD', '/_ping');
        pings.push(performance.now() - sentAt);
        await sleep(50);
      }
      const { stdout, stderr } = await search;
      if (stdout.split(needle).length !== files + 1) throw new Error(`${command} missed lines: ${stderr}`);
    }
    return { seconds: summarize(seconds).median, pingMs: summarize(pings).p99 };
  };
  try {
    await cluster.up();
    writeHistory(join(cluster.stateDir, 'node-1/log-history/bench'), peerFile, files);
    const rows: Row[] = [];
    for (const flags of [[], ['-i']]) {
      const ours = await measure(process.execPath, [enxameMain, 'logs', 'web', '--grep', needle, ...flags]);
      const theirs = await measure('zstdgrep', ['-F', ...flags, needle, peerFile]);
      const peer = 'zstdgrep';
      rows.push(
        {
          figure: ['search', ...flags].join(' '),
          unit: 's',
          ours: ours.seconds,
          peer,
          theirs: theirs.seconds,
          aim: 'within 3 times, at 1 GB',
          met: ours.seconds <= 3 * theirs.seconds,
        },
        {
          figure: '  agent ping meanwhile, p99',
          unit: 'ms',
          ours: ours.pingMs,
          peer,
          theirs: theirs.pingMs,
          aim: 'under 50 ms',
          met: ours.pingMs < 50,
        },
      );
    }
    printTable(`${(files * fileBytes) / 1e6} MB of logs; load ${machineLoad()}`, rows);
  } finally {
    await cluster.end();
  }
}
