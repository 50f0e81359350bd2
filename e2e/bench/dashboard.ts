/**
 * `npm run bench -- dashboard`: the size of the first load, and how the dashboard copes with 10,000 tasks and 100,000 log
 * lines. The tasks are real rows in a real manager, but no node accepts them, so they have no containers.
 */
import type { Page } from 'playwright-core';
import { launchBrowser, loginLink, newPage, visit } from '../dashboard/browser.js';
import { createService, loadImages, patientHeartbeat } from '../dashboard/sample.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { machineLoad, spread, summarize } from './figures.js';

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAtMs = performance.now();
  await work();
  return performance.now() - startedAtMs;
}

/** Returns code that fails a page script after two minutes, because `evaluate` has no timeout of its own. */
const giveUp = (what: string): string =>
  `setTimeout(fail, 120_000, new Error(${JSON.stringify(`not within two minutes: ${what}`)}))`;

/**
 * Waits for the text, checking in every frame. A locator is too imprecise, because its polling backs off to half a
 * second.
 */
function untilShown(page: Page, selector: string, text: string): Promise<unknown> {
  const isShown = `[...document.querySelectorAll('${selector}')].some((each) => each.textContent.includes('${text}'))`;
  return page.evaluate(
    `new Promise((done, fail) => { ${giveUp(`${selector} shows ${text}`)}; const check = () => (${isShown} ? done() : requestAnimationFrame(check)); check(); })`,
  );
}

/** Milliseconds between frames while the script runs once per frame, until it returns true. */
function frameTimes(page: Page, script: string): Promise<number[]> {
  return page.evaluate(`new Promise((done, fail) => {
    ${giveUp(script)};
    const times = [];
    let last = performance.now();
    const frame = () => {
      times.push(-last + (last = performance.now()));
      if (${script}) done(times); else requestAnimationFrame(frame);
    };
    requestAnimationFrame(frame);
  })`);
}

export async function benchDashboard(isQuick: boolean): Promise<void> {
  const [tasks, lines, repeats] = isQuick ? [1_000, 10_000, 2] : [10_000, 100_000, 10];
  const cluster = new TestCluster('bench-dashboard', 0);
  const browser = await launchBrowser();
  const print = (figure: string, value: string): void => console.log(`  ${figure.padEnd(58)} ${value}`);
  const repeated = async (measure: (turn: number) => Promise<number>): Promise<string> => {
    const samples = [];
    for (let turn = 1; turn <= repeats; turn++) samples.push(await measure(turn));
    return `${spread(summarize(samples))} ms`;
  };
  const frames = (times: number[]): string => `${spread(summarize(times))} ms per frame`;
  try {
    await cluster.up(patientHeartbeat);
    await loadImages(cluster);
    await createService(cluster, 'talker', {
      script: `seq ${lines} | sed 's/.*/line & of a log that is about as wide as those of a web server/'; echo done; exec sleep 9999`,
    });
    await cluster.allRunning('talker', 1, 60_000);
    const template = { Placement: { Constraints: ['node.hostname==none'] } };
    await createService(cluster, 'many', { replicas: tasks, template });
    await eventually('the tasks', 180_000, async () => {
      const { body } = await cluster.ask<{ total: number }>(
        1,
        'GET',
        '/enxame/v1/tasks?service=many&state=pending&offset=0&limit=1',
      );
      return body.total === tasks;
    });
    console.log(`\nDashboard with ${tasks} tasks (load ${machineLoad()})`);

    const page = await newPage(browser);
    const link = await loginLink(cluster);
    await page.goto(link);
    await untilShown(page, '.node-card', 'node-1');
    const loaded = await page.evaluate<number>(
      'performance.getEntries().reduce((sum, each) => sum + (each.transferSize ?? 0), 0)',
    );
    print('first load, compressed (aim: 200 KB)', `${(loaded / 1_000).toFixed(0)} KB`);

    for (const [path, selector, text] of [
      ['', '.problem', 'many'],
      ['services/many', 'td', 'many.1'],
    ] as const) {
      const open = (): Promise<unknown> =>
        page
          .goto(`${new URL(link).origin}/dashboard/${path}`, { waitUntil: 'commit' })
          .then(() => untilShown(page, selector, text));
      print(`load /${path} until it shows its data (aim: 1000 ms)`, await repeated(() => timed(open)));
    }
    print(
      'scroll the tasks by 100 px a frame',
      frames(await frameTimes(page, 'scrollBy(0, 100), times.length === 300')),
    );
    const toEnd = (): Promise<unknown> =>
      page.evaluate('scrollTo(0, 1e9)').then(() => untilShown(page, 'td', `many.${tasks}`));
    print('jump to the last task', `${(await timed(toEnd)).toFixed(0)} ms`);

    await visit(page, 'services');
    const change = async (turn: number): Promise<number> => {
      await page.waitForTimeout(300);
      return timed(() =>
        Promise.all([
          untilShown(page, 'td', `new-${turn}-`),
          createService(cluster, `new-${turn}-x`, { replicas: 0 }),
        ]),
      );
    };
    print('from an API call to the change on screen (aim: 300 ms)', await repeated(change));

    await visit(page, 'services/talker/logs?lines=all');
    const whileLoading = await frameTimes(
      page,
      "document.querySelector('[role=log]').textContent.endsWith('done')",
    );
    print(
      `load ${lines} log lines`,
      `${whileLoading.reduce((sum, ms) => sum + ms).toFixed(0)} ms, ${frames(whileLoading)}`,
    );
    const search = (): Promise<unknown> =>
      page
        .getByLabel('Search logs')
        .fill('line 777 ')
        .then(() => untilShown(page, '.toolbar', '1 matching line'));
    print('search them', `${(await timed(search)).toFixed(0)} ms`);
  } finally {
    await browser.close();
    await cluster.end();
  }
}
