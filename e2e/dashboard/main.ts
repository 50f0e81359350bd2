/**
 * `npm run screenshots` makes the README's picture, docs/dashboard.png, from a real cluster. `npm run screenshots -- FOLDER`
 * also saves every screen there: empty, healthy and broken; light, dark and at a phone's width.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { TestCluster } from '../harness/cluster.js';
import { launchBrowser, loginLink, newPage, visit } from './browser.js';
import {
  backUpShop,
  createService,
  deployFailures,
  deployQuietFailures,
  deployShop,
  loadImages,
  patientHeartbeat,
  sendTraffic,
} from './sample.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
process.env.PATH = `${join(root, 'build/tools/bin')}:${process.env.PATH}:/usr/sbin:/sbin`;
const [folder] = process.argv.slice(2);
/** Long enough to fill the charts. */
const trafficMs = 130_000;
const looks = [
  ['light', 'light', { width: 1440, height: 900 }],
  ['dark', 'dark', { width: 1440, height: 900 }],
  ['phone', 'light', { width: 390, height: 844 }],
] as const;

const cluster = new TestCluster('screenshots');
const browser = await launchBrowser();
const page = await newPage(browser);
const stops: (() => void)[] = [];

async function save(name: string): Promise<void> {
  if (folder === undefined) return;
  for (const [look, colorScheme, size] of looks) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    await page.screenshot({ path: join(folder, `${name}-${look}.png`), fullPage: true });
  }
  await page.setViewportSize(looks[0][2]);
}

async function saveViews(state: string, views: Record<string, string>): Promise<void> {
  for (const [name, path] of folder === undefined ? [] : Object.entries(views)) {
    await visit(page, path);
    await sleep(1_000);
    await save(`${state}-${name}`);
  }
}

try {
  await cluster.up(patientHeartbeat);
  const link = await loginLink(cluster);
  await page.goto(new URL(link).origin);
  await page.getByLabel('Paste an API token').waitFor();
  await save('login');
  await page.goto(link);
  await page.getByText('Everything is fine').waitFor();
  const lists = { overview: '', services: 'services', routes: 'routes', jobs: 'jobs' };
  await saveViews('empty', lists);

  await loadImages(cluster);
  await createService(cluster, 'metrics', { spec: { Mode: { Global: {} } } });
  await deployShop(cluster);
  stops.push(sendTraffic(cluster, 40));
  const chartsFull = sleep(trafficMs);
  await cluster.docker(['node', 'update', '--label-add', 'zone=eu-1', 'node-2']);
  await cluster.ask(1, 'POST', '/enxame/v1/cron/shop_report/runs');
  const task = `tasks/${(await cluster.tasks('shop_worker'))[0]?.ID}`;
  await saveViews('healthy', {
    nodes: 'nodes',
    jobs: 'jobs',
    job: 'services/shop_report',
    'task-inspect': `${task}/inspect`,
    'task-shell': `${task}/shell`,
    'task-logs': task,
    'service-logs': 'services/shop_worker/logs',
  });
  await cluster.docker([
    'service',
    'update',
    '-d',
    '--no-resolve-image',
    '--image',
    'enxame/demo:2',
    '--env-add',
    'CACHE=on',
    'shop_web',
  ]);
  await saveViews('healthy', {
    'service-history': 'services/shop_web/history',
    activity: 'activity',
    'task-charts': `${task}/charts`,
  });
  await chartsFull;

  await visit(page, 'services/shop_web');
  await page.setViewportSize({ width: 1280, height: 730 });
  await sleep(2_000);
  await page.screenshot({ path: join(root, 'docs/dashboard.png') });
  await saveViews('healthy', {
    overview: '',
    services: 'services',
    routes: 'routes',
    node: 'nodes/node-2',
    'service-rollout': 'services/shop_web',
    'service-autoscaled': 'services/shop_api',
  });

  if (folder !== undefined) {
    stops.push(await deployFailures(cluster), await deployQuietFailures(cluster));
    await backUpShop(cluster);
    await page.getByRole('button', { name: 'Scale' }).click();
    await save('dialog');
    await page.keyboard.press('Escape');
    await page.keyboard.type('/shop_w');
    await save('search');
    await page.keyboard.press('Escape');
    await cluster.docker(['node', 'update', '--availability', 'drain', 'node-3']);
    await saveViews('broken', {
      services: 'services',
      nodes: 'nodes',
      overview: '',
      volumes: 'volumes',
      jobs: 'jobs',
      alerts: 'alerts',
      activity: 'activity',
      'service-crashing': 'services/crashing',
      'service-too-large': 'services/too-large',
    });
    await cluster.down();
    await save('broken-offline');
  }
} finally {
  for (const stop of stops) stop();
  await browser.close();
  await cluster.end();
}
