/** `npm run bench -- interfaces`: every command, API route and dashboard page, on a cluster of 5 services and on one of 500. */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { launchBrowser, loginLink, newPage, visit } from '../../dashboard/browser.js';
import { readProcessFile } from '../../harness/cluster.js';
import { machineLoad } from '../figures.js';
import { routeNames, timeReadingRoutes, timeWritingRoutes } from './routes.js';
import { SampleCluster } from './sample-cluster.js';
import { changingSteps, readingSteps, untimedCommands } from './steps.js';
import { printComparison, Timings } from './timings.js';

const kinds = ['Commands that read', 'Commands that change', 'API routes', 'Dashboard pages'] as const;
type Results = Record<(typeof kinds)[number], Timings>;

const pages = [
  '',
  ...'services stacks stacks/bulk nodes nodes/node-1 volumes routes jobs alerts activity'.split(' '),
  ...['', '/logs', '/history', '/variables', '/inspect'].map((tab) => `services/shop_web${tab}`),
  ...['logs', 'charts', 'shell', 'inspect'].map((tab) => `tasks/ID/${tab}`),
];

/** Each page is opened once, since the dashboard keeps what it has loaded. */
async function timePages(cluster: SampleCluster, timings: Timings): Promise<void> {
  const browser = await launchBrowser();
  try {
    const [task] = await cluster.allRunning('shop_db', 1);
    const page = await newPage(browser);
    await page.goto(await loginLink(cluster));
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    for (const path of pages) {
      await visit(page, 'no-such-page');
      const open = async () => {
        await visit(page, path.replace('ID', task!.ID));
        return { bytes: await page.evaluate<number>("document.querySelector('main').textContent.length") };
      };
      await timings.repeat(`/${path}`, open, 1);
    }
  } finally {
    await browser.close();
  }
}

async function measure(services: number, restMs: number): Promise<Results> {
  const results = Object.fromEntries(kinds.map((kind) => [kind, new Timings()])) as Results;
  const cluster = new SampleCluster();
  const step = async (line: string, socket?: string) => {
    const { code, stdout, stderr } = await cluster.step(line, socket);
    const failure =
      code === 0 ? undefined : `exit code ${code}: ${stderr.trim().split('\n').slice(-2).join(' ')}`;
    return { bytes: stdout.length, failure };
  };
  const printMemory = (when: string): void => {
    const [, kiB] = /VmRSS:\s+(\d+)/.exec(readProcessFile(cluster.managerPid(1), 'status'))!;
    console.log(`${services} services: the manager has ${(Number(kiB) * 0.001_024).toFixed(0)} MB ${when}`);
  };
  try {
    await cluster.fill(services);
    for (const line of readingSteps) await results['Commands that read'].repeat(line, () => step(line));
    await timeReadingRoutes(cluster, results['API routes']);
    await timePages(cluster, results['Dashboard pages']);
    printMemory('with a full history');
    const socket = join(cluster.stateDir, 'timed.sock');
    const proxy = await timeWritingRoutes(cluster, socket, results['API routes']);
    for (const line of changingSteps)
      await results['Commands that change'].repeat(line, () => step(line.replace(/^#/, ''), socket), 1);
    proxy.close().closeAllConnections();
    await delay(restMs);
    printMemory(`${restMs / 1_000} s after the large stack was removed`);
  } finally {
    await cluster.end();
  }
  return results;
}

export async function benchInterfaces(isQuick: boolean): Promise<void> {
  const [few, many, restMs] = isQuick ? [5, 50, 0] : [5, 500, 120_000];
  const [small, large] = [await measure(few, 0), await measure(many, restMs)];
  for (const kind of kinds)
    printComparison(`${kind}, with ${few} and ${many} services`, small[kind], large[kind]);
  console.log('\nNot timed:');
  for (const [command, reason] of Object.entries(untimedCommands)) console.log(`  ${command}: ${reason}`);
  for (const name of routeNames) if (!small['API routes'].has(name)) console.log(`  ${name}`);
  console.log(`load ${machineLoad()}`);
}
