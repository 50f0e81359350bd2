/**
 * Runs test machines by hand, to investigate a failure or to experiment:
 *   node dist/e2e/machines/main.js up [COUNT]      boots machine-1 ... with Enxame installed and a firewall, and joins them
 *   node dist/e2e/machines/main.js sh N [COMMAND]  opens a shell or runs a command on machine N
 *   node dist/e2e/machines/main.js client COMMAND  runs a command on the client outside the cluster
 *   node dist/e2e/machines/main.js cut N           pulls the plug; `boot N` starts it again
 *   node dist/e2e/machines/main.js down            removes everything
 */
import { spawnSync } from 'node:child_process';
import { MachineCluster } from './cluster.js';

const cluster = new MachineCluster('byhand');
const [verb, number, ...rest] = process.argv.slice(2);
const machine = (): ReturnType<MachineCluster['machine']> => cluster.machine(Number(number));

const verbs: Record<string, () => Promise<unknown>> = {
  up: async () => {
    await cluster.boot(Number(number ?? 3));
    await cluster.form();
  },
  boot: () => machine().boot(),
  cut: () => machine().pullPlug(),
  down: () => cluster.end(),
  sh: async () => {
    const command = rest.length > 0 ? ['sh', '-c', rest.join(' ')] : ['bash'];
    process.exitCode =
      spawnSync('nsenter', machine().shellArguments(...command), { stdio: 'inherit' }).status ?? 1;
  },
  client: async () => {
    const args = ['netns', 'exec', cluster.segment.client, number ?? 'bash', ...rest];
    process.exitCode = spawnSync('ip', args, { stdio: 'inherit' }).status ?? 1;
  },
};

const work = verbs[verb ?? ''];
if (work === undefined) {
  console.error(`usage: main.js ${Object.keys(verbs).join('|')} ...`);
  process.exit(2);
}
await work();
