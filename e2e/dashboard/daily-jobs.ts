/**
 * Tests everyday operations in the dashboard at phone size, for each role. Runs in the cluster of dashboard.e2e.ts,
 * once the shop has a backup target.
 */
import { expect } from 'chai';
import { join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { enxameMain, eventually, run, type TestCluster } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';
import { loginLink, visit } from './browser.js';
import { createService } from './sample.js';

interface World {
  cluster: TestCluster;
  openPage(url: string): Promise<Page>;
  checkAccessibility(page: Page): Promise<void>;
}

const waitMs = 60_000;
/** If set, the screen is saved in this directory before each press of a button. */
const screenshots = process.env['ENXAME_SCREENSHOTS'];
const phone = { width: 390, height: 844 };
const itAlways: typeof itForRelease = (title, test) => void it(title, test);

export function testDailyJobs({ cluster, openPage, checkAccessibility }: World): void {
  let page: Page;
  let presses = 0;
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
  const dialog = (): Locator => page.getByRole('dialog');
  const shows = (text: string | RegExp, within: Page | Locator = dialog()): Promise<void> =>
    within.getByText(text).first().waitFor();
  const get = async <T>(path: string): Promise<T> => (await cluster.ask<T>(1, 'GET', path)).body;

  async function fitsPhone(): Promise<void> {
    const overflows = `[document.documentElement, ...document.querySelectorAll('dialog')].some((each) => each.scrollWidth > each.clientWidth)`;
    expect(await page.evaluate(overflows), page.url()).to.equal(false);
  }

  async function press(name: string): Promise<void> {
    // A dialog's button may have the same name as the one that opened it.
    const target = button(name).last();
    await target.and(page.locator(':not([aria-disabled=true])')).waitFor();
    await fitsPhone();
    if (screenshots)
      await page.screenshot({ path: join(screenshots, `${++presses}-${name.replace(/\W+/g, '-')}.png`) });
    await target.click();
  }

  /** Checks that an action for a higher role is shown disabled, and says which role it needs. */
  async function isRefused(path: string, name: string, needed: string): Promise<void> {
    await visit(page, path);
    await button(name)
      .and(page.locator(`[aria-disabled=true][title*="needs the ${needed} role"]`))
      .waitFor();
  }

  function itAs(role: string, title: string, test: () => Promise<void>, define = itAlways): void {
    define(`lets ${role === 'admin' || role === 'operator' ? 'an' : 'a'} ${role} ${title}`, async () => {
      page = await openPage(await loginLink(cluster, role));
      await page.setViewportSize(phone);
      await page.locator('.connection.live').waitFor();
      await test();
      await page.getByRole('button', { name: 'Log out' }).click();
      await shows('Log in to Enxame', page);
      await page.close();
    });
  }

  itAs('admin', 'add, test and remove an alert destination', async () => {
    const receiver = await HttpReceiver.start(cluster.addressOf(1));
    try {
      await visit(page, 'alerts');
      await press('Add destination');
      await page.getByLabel('Name').fill('pager');
      await page.getByLabel('Kind').selectOption('Webhook');
      await page.getByLabel('URL').fill('pager.example');
      await press('Review');
      await shows('it must start with http');
      await checkAccessibility(page);
      await page.getByLabel('URL').fill(receiver.url);
      await press('Review');
      await shows(`Problems of the whole cluster are sent to ${new URL(receiver.url).host}`);
      expect(JSON.stringify(await get('/enxame/v1/alerts'))).not.to.include('pager');
      await press('Add');
      await shows(`One test message is sent to ${new URL(receiver.url).host}`);
      await page.mouse.click(2, 2);
      expect(await page.getByLabel('Signing secret').inputValue()).to.match(/^whsec_/);
      receiver.answer = 503;
      await press('Send a test');
      await shows('Not delivered: it answered with status 503');
      receiver.answer = 200;
      await press('Send a test');
      await shows('Accepted by pager');
      await press('Close');
      expect(receiver.notices().map(({ message }) => message)).to.include('Alerts reach pager.');
      await press('Remove: pager');
      await press('Remove');
      await button('Test: pager').waitFor({ state: 'detached' });
    } finally {
      await receiver.close();
    }
  });

  itAs('admin', 'promote the standby of a volume', async () => {
    await createService(cluster, 'diary', {
      labels: { 'enxame.standby': '1h' },
      script: 'echo entry >> /data/entries; exec sleep 99999',
      container: { Mounts: [{ Type: 'volume', Source: 'diary', Target: '/data' }] },
    });
    const [before] = await cluster.allRunning('diary', 1, waitMs);
    await visit(page, 'volumes');
    await press('Promote: diary');
    await shows('The last changes are sent first, so nothing is lost');
    await checkAccessibility(page);
    await press('Promote');
    await shows(/^Promoted$/);
    await press('Close');
    const [after] = await cluster.allRunning('diary', 1, waitMs);
    expect(after!.NodeID).to.not.equal(before!.NodeID);
    await cluster.ask(1, 'DELETE', '/services/diary');
  });

  itAs('admin', 'see what a drain and new labels would stop', async () => {
    await createService(cluster, 'zoned', {
      template: { Placement: { Constraints: ['node.labels.zone==eu'] } },
    });
    await cluster.allRunning('zoned', 1, waitMs);
    await visit(page, 'nodes/node-1');
    await press('Drain');
    await shows('Service shop_db goes down and stays down: waiting for node-1, which has volume shop_data');
    await checkAccessibility(page);
    await press('Cancel');
    await visit(page, 'nodes/node-3');
    await press('Labels');
    await dialog().getByRole('textbox').fill('zone=us');
    await press('Review');
    await shows('Service zoned goes down and stays down');
    await shows('us', dialog().locator('ins'));
    await press('Cancel');
    expect(await get('/nodes/node-1')).to.nested.include({ 'Spec.Availability': 'active' });
    expect(await get('/nodes/node-3')).to.nested.include({ 'Spec.Labels.zone': 'eu' });
    await cluster.ask(1, 'DELETE', '/services/zoned');
  });

  itAs('admin', "save labels without undoing a colleague's, and see who changed what", async () => {
    const label = (...args: string[]) => cluster.docker(['node', 'update', ...args, 'node-2']);
    await label('--label-add', 'disk=hdd');
    await visit(page, 'nodes/node-2');
    await shows('disk=hdd', page);
    await press('Labels');
    await dialog().getByRole('textbox').fill('disk=hdd\nrack=1');
    await press('Review');
    await button('Save').waitFor();
    await label('--label-add', 'disk=ssd', '--label-add', 'rack=9');
    await press('Save');
    await shows('The plan has changed');
    await press('Save');
    await dialog().waitFor({ state: 'detached' });
    expect(await get('/nodes/node-2')).to.deep.nested.include({ 'Spec.Labels': { disk: 'ssd', rack: '1' } });
    await label('--label-rm', 'disk', '--label-rm', 'rack');
    await press('Labels');
    await page.goBack();
    await dialog().waitFor({ state: 'detached' });
    await visit(page, 'activity');
    await shows(/^The labels of node node-2 were changed by token dashboard-\w+: set rack=1\.$/, page);
    await visit(page, 'stacks/nope');
    await shows('There is no such stack', page);
  });

  itAs('deployer', 'cancel a deployment, and undo the rest of it', async () => {
    const path = '/enxame/v1/stacks/blog/deployments';
    const deploy = (Image: string, Replicas: number) => {
      const service = (Name: string, count: number) => ({
        spec: {
          Name,
          Mode: { Replicated: { Replicas: count } },
          // The update of a running task stays open until it is cancelled.
          UpdateConfig: { Monitor: 3_600e9 },
          TaskTemplate: { ContainerSpec: { Image } },
        },
      });
      const services = [service('blog_mail', 0), service('blog_web', Replicas)];
      return cluster.ask(1, 'POST', path, { body: { services } });
    };
    await deploy('enxame/demo:1', 0);
    expect(await get(`${path}/1?wait=20`)).to.include({ state: 'succeeded' });
    await deploy('enxame/demo:2', 1);
    await cluster.allRunning('blog_web', 1, waitMs);
    await visit(page, 'stacks/blog');
    await press('Cancel');
    await shows('Service blog_web: the update is rolled back.');
    await shows('These changes stay: update blog_mail.');
    await shows('The stack is left with a part of this deployment');
    await press('Cancel deployment');
    await shows(/^Cancelled$/, page);
    await dialog().waitFor({ state: 'detached' });
    await press('Undo');
    await shows('enxame/demo:1', dialog().locator('ins'));
    await press('Cancel');
    // blog_mail stays for the tests of other roles, because the cluster soon forgets the deployments of an empty stack.
    await cluster.ask(1, 'DELETE', '/services/blog_web');
  });

  itAs('deployer', 'see that only the new version is left after a variable has crashed it', async () => {
    await createService(cluster, 'fragile', {
      script: '[ -z "$CRASH" ] && exec sleep 99999',
      template: { RestartPolicy: { Delay: 600e9 } },
      spec: { UpdateConfig: { Order: 'stop-first' } },
    });
    await cluster.allRunning('fragile', 1, waitMs);
    await visit(page, 'services/fragile/variables');
    await press('Add variable');
    await page.getByLabel('Name').fill('CRASH');
    await page.getByLabel('Value').fill('yes');
    await press('Review');
    await press('Apply');
    await dialog().waitFor({ state: 'detached' });
    await visit(page, 'services/fragile');
    await shows('Paused', page.locator('.rollout'));
    await shows('100%', page.locator('.versions > div').last());
    await press('Abort');
    await shows('Env.CRASH');
    await press('Abort rollout');
    await cluster.allRunning('fragile', 1, waitMs);
    await cluster.ask(1, 'DELETE', '/services/fragile');
  });

  itAs('deployer', 'change a variable, and back up and restore a volume', async () => {
    await createService(cluster, 'notes', {
      stack: 'notes',
      labels: { 'enxame.volumes': 'pinned' },
      script: 'echo "$NOTE" >> /data/notes; exec sleep 99999',
      container: { Env: ['NOTE=first'], Mounts: [{ Type: 'volume', Source: 'notes_data', Target: '/data' }] },
      template: { Placement: { Constraints: ['node.hostname==node-1'] } },
      spec: { UpdateConfig: { Order: 'stop-first', Monitor: 5e8 } },
    });
    const hasNotes = (...notes: string[]): Promise<boolean> =>
      eventually(`the notes ${notes.join()}`, waitMs, async () => {
        const [task] = await cluster.allRunning('notes', 1, waitMs);
        const text = await cluster.docker([
          'exec',
          task!.Status.ContainerStatus!.ContainerID,
          'cat',
          '/data/notes',
        ]);
        return text.trim() === notes.join('\n');
      });
    await hasNotes('first');
    await visit(page, 'volumes');
    await press('Back up: notes_data');
    await shows('The files of notes_data are copied from node-1');
    await shows('Service notes is paused for a moment');
    await press('Back up');
    await shows(/^Backed up$/);
    await press('Close');

    await visit(page, 'services/notes/variables');
    await press('Change: NOTE');
    await page.getByLabel('Value').fill('{{.Nothing}}');
    await press('Review');
    await shows('Nothing', page.getByRole('alert'));
    await page.getByLabel('Value').fill('<b>second');
    await press('Review');
    await shows('The next deployment of stack notes overwrites this change');
    await shows('the service is down until');
    expect(await dialog().locator('del, ins').allTextContents()).to.deep.equal(['first', '<b>second']);
    await checkAccessibility(page);
    await press('Apply');
    await hasNotes('first', '<b>second');

    await press('Add variable');
    await page.getByLabel('Name').fill('NOTE');
    await page.getByLabel('Value').fill('third');
    await press('Review');
    await press('Apply');
    await hasNotes('first', '<b>second', 'third');
    await eventually('the end of the update', waitMs, async () => {
      const { UpdateStatus } = await get<{ UpdateStatus?: { State: string } }>('/services/notes');
      return UpdateStatus?.State === 'completed';
    });

    await visit(page, 'volumes');
    await press('Restore: notes_data');
    await dialog().locator('option:enabled').nth(1).waitFor({ state: 'attached' });
    await dialog().getByRole('combobox').selectOption({ index: 1 });
    await press('Review');
    await shows('notes will restart on them');
    await press('Restore');
    await shows(/^Restored$/);
    await shows('enxame volume rm notes_data');
    await press('Close');
    await press('Copies: notes_data');
    await shows(/In use: notes_data on node-\d \(\d/, dialog());
    await shows(/From before the last restore: notes_data-replaced-\d+ on/, dialog());
    await shows('enxame volume restore notes_data', dialog());
    await checkAccessibility(page);
    await press('Close');
    await hasNotes('first', 'third');

    await press('Restore: notes_data');
    await dialog().getByRole('combobox').selectOption('The data from before the last restore');
    await press('Review');
    await shows('notes_data as it was before');
    await press('Undo the restore');
    await shows(/^Restored$/);
    await press('Close');
    await hasNotes('first', '<b>second', 'third', 'third');
    await isRefused('nodes/node-1', 'Drain', 'admin');
    await isRefused('alerts', 'Test: ops', 'admin');
    await isRefused('alerts', 'Add destination', 'admin');
  });

  itAs('operator', 'mute a destination, run a job and restart a service', async () => {
    const muted = async (): Promise<string[]> =>
      (await get<{ mutes: { target: string }[] }>('/enxame/v1/alerts')).mutes.map(({ target }) => target);
    await visit(page, 'alerts');
    await press('Mute: ops');
    await shows('No alerts are sent to ops');
    await shows('nobody is told about new problems');
    await press('Mute');
    await button('End the mute: ops').waitFor();
    expect(await muted()).to.deep.equal(['ops']);
    await checkAccessibility(page);
    await press('End the mute: ops');
    await button('End the mute: ops').waitFor({ state: 'detached' });
    expect(await muted()).to.deep.equal([]);
    await press('Mute all');
    await shows('nobody is told about new problems');
    await press('Mute');
    await shows('All alerts are muted', page);
    await visit(page, '');
    await shows('All alerts are muted', page);
    const status = await run(process.execPath, [enxameMain, 'status'], { env: cluster.dockerEnvironment() });
    expect(status.stdout).to.include('All alerts are muted until');
    await visit(page, 'alerts');
    await press('End the mute: All alerts');
    await page.getByText('All alerts are muted').waitFor({ state: 'detached' });
    expect(await muted()).to.deep.equal([]);

    const runs = async (): Promise<number> =>
      (await get<{ items: unknown[] }>('/enxame/v1/cron/shop_report/runs')).items.length;
    const before = await runs();
    await visit(page, 'jobs');
    await press('Run now: shop_report');
    await shows(/^Run \d+ starts now/);
    await press('Run now');
    await shows('Started a run of shop_report', page);
    expect(await runs()).to.equal(before + 1);

    await visit(page, 'services/notes/history');
    await press('Restart');
    await shows('The only task stops first');
    await dialog().getByRole('button', { name: 'Restart' }).click();
    await shows('Restarted with the same settings', page.locator('.history > li').first());
    await visit(page, 'activity?q=notes');
    await shows('Service notes was restarted by token', page);
    await isRefused('services/notes/variables', 'Change: NOTE', 'deployer');
    await shows('<hidden>', page);
    await isRefused('volumes', 'Back up: notes_data', 'deployer');
    await isRefused('volumes', 'Restore: notes_data', 'deployer');
  });

  itAs('operator', 'review the promotion of a canary, abort it, and review an undo', async () => {
    const update = 'service update -d --no-resolve-image --image enxame/demo:2 shop_web';
    await cluster.docker(update.split(' '));
    await visit(page, 'services/shop_web');
    await shows('25%', page.locator('.versions'));
    await press('Promote');
    await shows(/The new version goes from \d+% of the traffic to all of it/);
    await shows('enxame/demo:2', dialog().locator('ins'));
    await press('Cancel');
    await press('Abort');
    await shows('Tasks that already run this version stay');
    await shows('enxame/demo:1', dialog().locator('ins'));
    await press('Abort rollout');
    await shows('Rolled back', page.locator('.rollout'));
    await visit(page, 'stacks/blog');
    await press('Undo');
    await shows('Return blog to deployment 1?');
    await press('Cancel');
  });

  itAs('viewer', 'only look', async () => {
    await isRefused('stacks/blog', 'Undo', 'operator');
    await cluster.ask(1, 'DELETE', '/services/blog_mail');
    await isRefused('jobs', 'Run now: shop_report', 'operator');
    await isRefused('volumes', 'Back up: notes_data', 'deployer');
    await isRefused('volumes', 'Restore: notes_data', 'deployer');
    await isRefused('alerts', 'Add destination', 'admin');
    await isRefused('alerts', 'Test: ops', 'admin');
    await isRefused('alerts', 'Mute: ops', 'operator');
    await isRefused('alerts', 'Mute all', 'operator');
    expect(await page.locator('main').innerText()).not.to.include(`${cluster.addressOf(1)}:`);
    await isRefused('services/notes/variables', 'Add variable', 'deployer');
    await shows('<hidden>', page);
    await cluster.ask(1, 'DELETE', '/services/notes');
  });

  async function promoteFromLostNode(): Promise<void> {
    await createService(cluster, 'ledger', {
      labels: { 'enxame.standby': '1h' },
      script: 'echo entry >> /data/entries; exec sleep 99999',
      container: { Mounts: [{ Type: 'volume', Source: 'ledger', Target: '/data' }] },
      template: { Placement: { Constraints: ['node.hostname!=node-1'] } },
    });
    const [task] = await cluster.allRunning('ledger', 1, waitMs);
    const node = () =>
      get<{ Description: { Hostname: string }; Status: { State: string } }>(`/nodes/${task!.NodeID}`);
    const becomes = (state: string): Promise<boolean> =>
      eventually(`the node is ${state}`, 2 * waitMs, async () => (await node()).Status.State === state);
    const home = (await node()).Description.Hostname;
    await visit(page, 'volumes');
    await button('Promote: ledger').and(page.locator(':not([aria-disabled=true])')).waitFor();
    const pid = cluster.agentPid(Number(home.at(-1)));
    process.kill(pid, 'SIGSTOP');
    try {
      await becomes('down');
      await press('Promote: ledger');
      await shows('Everything that was written since then is lost');
      await dialog().getByRole('textbox').fill('yes');
      await press('Promote');
      await shows(`Type ${home} to confirm that this node is switched off`);
      await dialog().getByRole('textbox').fill(home);
      await press('Promote');
      await shows(/^Promoted$/);
      await shows(`${home} will keep its data as`);
      await press('Close');
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await becomes('ready');
    await cluster.ask(1, 'DELETE', '/services/ledger');
  }
  // The cluster takes half a minute to give a node up.
  itAs(
    'admin',
    'confirm that a lost node is off, and promote its standby',
    promoteFromLostNode,
    itForRelease,
  );
}
