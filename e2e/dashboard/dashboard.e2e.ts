/** The dashboard in Chromium, against three managers. Each button is pressed, and its effect is checked through the API. */
import axe from 'axe-core';
import { expect } from 'chai';
import type { Browser, Locator, Page } from 'playwright-core';
import { busyboxImage } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { launchBrowser, loginLink, newPage, visit } from './browser.js';
import { testDailyJobs } from './daily-jobs.js';
import {
  backUpShop,
  createService,
  deployFailures,
  deployQuietFailures,
  deployShop,
  failures,
  hosts,
  loadImages,
  patientHeartbeat,
  sendTraffic,
} from './sample.js';

const hostile = `<img src=x onerror="document.title='pwned'"></script>&amp;`;
const waitMs = 60_000;

describe('the dashboard', function () {
  this.timeout(240_000);
  const cluster = new TestCluster('dashboard', 0, 3);
  const stops: (() => void)[] = [];
  /** Uncaught errors, violations of the content security policy, and requests to other origins. */
  const faults: string[] = [];
  let browser: Browser;
  let page: Page;
  let link: string;
  let sockets = 0;

  async function openPage(url: string): Promise<Page> {
    const opened = await newPage(browser, {
      ignoreHTTPSErrors: url.startsWith('https:'),
      permissions: ['clipboard-read', 'clipboard-write'],
    });
    opened.on('pageerror', (error) => faults.push(error.stack ?? error.message));
    opened.on(
      'console',
      (message) => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()),
    );
    opened.on(
      'request',
      (request) => request.url().startsWith(new URL(url).origin) || faults.push(request.url()),
    );
    opened.on('websocket', () => sockets++);
    await opened.goto(url);
    return opened;
  }

  before(async () => {
    [browser] = await Promise.all([launchBrowser(), cluster.up(patientHeartbeat)]);
    link = await loginLink(cluster);
    page = await openPage(link);
  });

  afterEach(async function () {
    if (this.currentTest?.state === 'failed')
      for (const open of browser.contexts().flatMap((context) => context.pages()))
        console.log(`${open.url()} shows:\n${await open.locator('body').innerText()}`);
    const injected = await page.locator('img[src="x"]').count();
    await page.keyboard.press('Escape');
    expect([injected, ...faults.splice(0)]).to.deep.equal([0]);
  });

  after(async () => {
    for (const stop of stops) stop();
    await browser?.close();
    await cluster.end();
  });

  const button = (name: string, within: Page | Locator = page): Locator =>
    within.getByRole('button', { name, exact: true });
  const follow = (name: string): Promise<void> =>
    page.getByRole('link', { name, exact: true }).first().click();
  const shows = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
    within.getByText(text).first().waitFor();
  const row = (text: string): Locator => page.getByRole('row').filter({ hasText: text });
  const section = (name: string): Locator =>
    page.locator('section').filter({ has: page.getByRole('heading', { name }) });
  const inspect = async <T>(path: string): Promise<T> => (await cluster.ask<T>(1, 'GET', path)).body;

  async function answer(confirm: string, value?: string): Promise<void> {
    const dialog = page.getByRole('dialog');
    if (value !== undefined) {
      await dialog.locator('[name=value]').fill(value);
      await button('Review', dialog).click();
    }
    await button(confirm, dialog).click();
    await dialog.waitFor({ state: 'detached' }).catch(async (cause: unknown) => {
      throw new Error(`the dialog stays open: ${await dialog.innerText()}`, { cause });
    });
  }

  async function checkAccessibility(of = page): Promise<void> {
    await of.evaluate(`window.axe === undefined && (() => { ${axe.source} })()`);
    const { violations } = await of.evaluate<axe.AxeResults>(
      'axe.run({ preload: false, resultTypes: ["violations"] })',
    );
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
    expect(found, of.url()).to.deep.equal([]);
  }

  const runsOnly = (service: string, image: string): Promise<boolean> =>
    eventually(`${service} runs ${image}`, waitMs, async () => {
      const running = (await cluster.tasks(service)).filter(({ Status }) => Status.State === 'running');
      return running.length > 0 && running.every(({ Spec }) => Spec.ContainerSpec.Image === image);
    });

  it('opens from a link without a certificate, and says what to type in an empty cluster', async () => {
    expect(link).to.match(/^http:\/\/127\.0\.0\.1:/);
    await shows('Everything is fine');
    expect(page.url()).not.to.include('login');
    await button('Copy command').first().click();
    expect(await page.evaluate('navigator.clipboard.readText()')).to.equal('enxame deploy');
    for (const [section, command] of [
      ['Services', 'docker service create'],
      ['Routes', 'enxame.http='],
      ['Jobs', 'enxame.cron='],
    ] as const) {
      await follow(section);
      await shows(command);
    }
    await checkAccessibility();
  });

  it('shows new services by stack, over one connection and without polling', async () => {
    await follow('Services');
    const requests: string[] = [];
    page.on('request', (request) => requests.push(request.url()));
    await loadImages(cluster);
    await deployShop(cluster);
    stops.push(sendTraffic(cluster, 4));
    await shows('4 / 4', row('shop_web'));
    await shows('5 services', row('shop 5'));
    expect([sockets, requests]).to.deep.equal([1, []]);
  });

  it('leads to the cause of each common failure in at most two clicks', async () => {
    stops.push(await deployFailures(cluster, ` ${hostile}`));
    // These take a while to become problems, so a later test looks at them.
    stops.push(await deployQuietFailures(cluster));
    for (const [name, cause] of Object.entries(failures)) {
      await page.getByRole('link', { name: /^Overview/ }).click();
      await shows(cause, page.locator('.problem').filter({ hasText: `Open ${name}` }));
      await follow(`Open ${name}`);
      await shows(cause, section('Why'));
    }
    await visit(page, '');
    await shows(`cannot open database ${hostile}`);
    await shows(`upstream is down ${hostile}`);
  });

  it('scales and restarts from a row, asking first', async () => {
    await follow('Services');
    const ids = async (): Promise<string[]> =>
      (await cluster.tasks('shop_worker'))
        .filter(({ DesiredState }) => DesiredState === 'running')
        .map(({ ID }) => ID);
    const before = await ids();
    await button('Restart: shop_worker').click();
    await shows('Every task is replaced', page.getByRole('dialog'));
    await checkAccessibility();
    await answer('Cancel');
    await button('Scale: shop_worker').click();
    await answer('Scale', '4');
    await shows('4 / 4', row('shop_worker'));
    expect(await ids()).to.include.members(before);
    await button('Restart: shop_worker').click();
    await answer('Restart');
    await eventually('new tasks', waitMs, async () => !(await ids()).some((id) => before.includes(id)));
  });

  it('changes the image, aborts and promotes a canary, and rolls back to a revision', async () => {
    await follow('shop_web');
    await button('Change image').click();
    await page.getByLabel('Image', { exact: true }).fill(hostile);
    await page.keyboard.press('Enter');
    await shows('is not a valid repository/tag', page.getByRole('alert'));
    await answer('Deploy', 'enxame/demo:2');
    await shows('25%', page.locator('.versions'));
    await shows(/^4 of 4 replicas, and \d extra task/);
    await checkAccessibility();
    await button('Abort').click();
    await answer('Abort rollout');
    await shows('Rolled back', page.locator('.rollout'));
    await runsOnly('shop_web', 'enxame/demo:1');

    await button('Change image').click();
    await answer('Deploy', 'enxame/demo:2');
    await shows('25%', page.locator('.versions'));
    await button('Promote').click();
    await answer('Promote');
    await runsOnly('shop_web', 'enxame/demo:2');

    await follow('History');
    await shows('enxame/demo:2', page.locator('ins'));
    await checkAccessibility();
    await button('Roll back to this').last().click();
    await shows('enxame/demo:1', page.getByRole('dialog').locator('ins'));
    await answer('Roll back');
    await shows('restores revision 1', page.locator('.history > li').first());
    await runsOnly('shop_web', 'enxame/demo:1');
    await follow('Services');
    await shows('Running', row('shop_web'));
  });

  it("lists a stack's deployments with their changes, and undoes one", async () => {
    const path = '/enxame/v1/stacks/notes/deployments';
    for (const [index, Image] of ['enxame/demo:1', 'enxame/demo:2'].entries()) {
      const spec = {
        Name: 'notes_web',
        Mode: { Replicated: { Replicas: 0 } },
        TaskTemplate: { ContainerSpec: { Image } },
      };
      await cluster.ask(1, 'POST', path, { body: { services: [{ spec }], message: hostile } });
      expect(await inspect(`${path}/${index + 1}?wait=20`)).to.include({ state: 'succeeded' });
    }
    await follow('Deployments');
    await follow('notes');
    await shows('enxame/demo:2', page.locator('ins'));
    await checkAccessibility();
    await button('Undo').click();
    await shows('enxame/demo:1', page.getByRole('dialog').locator('ins'));
    await answer('Undo');
    await shows('Succeeded', page.locator('.history > li').filter({ hasText: 'returns to deployment 1' }));
    expect(
      await cluster.docker(['service', 'ls', '-f', 'name=notes_web', '--format', '{{.Image}}']),
    ).to.equal('enxame/demo:1');
    await page.setViewportSize({ width: 375, height: 700 });
    for (const each of ['services', 'stacks', 'stacks/notes']) {
      await visit(page, each);
      expect(await page.evaluate('document.documentElement.scrollWidth'), each).to.equal(375);
    }
    await page.setViewportSize({ width: 1440, height: 900 });
    await cluster.docker(['service', 'rm', 'notes_web']);
  });

  it("shows a deployment's evidence, and a failed one's last output with a link to the service", async () => {
    const path = '/enxame/v1/stacks/mail/deployments';
    for (const [index, [script, state]] of [
      ['exec sleep 99999', 'succeeded'],
      ['echo cannot reach the relay | tr a-z A-Z; exit 3', 'failed'],
    ].entries()) {
      const spec = {
        Name: 'mail_sender',
        UpdateConfig: { Order: 'start-first', Monitor: 2e9 },
        TaskTemplate: {
          ContainerSpec: { Image: busyboxImage, Command: ['sh', '-c', script], StopGracePeriod: 1e8 },
        },
      };
      await cluster.ask(1, 'POST', path, { body: { services: [{ spec }] } });
      expect(await inspect(`${path}/${index + 1}?wait=50`)).to.include({ state });
    }
    await visit(page, 'stacks/mail');
    await shows('only ran', page.locator('.history > li').last());
    await shows('CANNOT REACH THE RELAY', page.locator('.history > li').first().locator('.output'));
    await checkAccessibility();
    await follow('mail_sender');
    await page.getByRole('heading', { name: 'mail_sender' }).waitFor();
    await follow('mail');
    await shows('Deployment 2');
    await cluster.docker(['service', 'rm', 'mail_sender']);
  });

  it('shows, searches and follows the logs of a task on another node, and opens a shell in it', async () => {
    const template = { Placement: { Constraints: ['node.hostname==node-3'] } };
    const script = 'seq 1000; echo "$NOTE"; touch /tmp/log; exec tail -f /tmp/log';
    await createService(cluster, 'odd', {
      script,
      stack: hostile,
      labels: { [hostile]: hostile },
      container: { Env: [`NOTE=${hostile}`] },
      template,
    });
    await cluster.allRunning('odd', 1, waitMs);
    await visit(page, 'services');
    await shows(hostile);
    await follow('Logs: odd');
    const log = page.getByRole('log');
    await shows(hostile, log);
    await shows('odd.1', log);
    await button('All').click();
    await shows('1,001 lines');
    await button('Follow').click();
    await button('Follow').and(page.locator('[aria-pressed=false]')).waitFor();
    await page.getByLabel('Search logs').fill(hostile);
    await shows('1 matching line');
    await button('Recent').click();
    await shows(hostile, log.locator('mark'));
    await checkAccessibility();
    await follow('Inspect');
    await shows('onerror');

    await follow('Status');
    await follow('Shell: odd.1');
    const terminal = page.locator('.xterm-rows');
    await shows('#', terminal);
    await page.keyboard.type('echo sum $((6*7)) | tee -a /tmp/log\n');
    await shows('sum 42', terminal);
    await checkAccessibility();
    await page.keyboard.type('exit 5\n');
    await shows('The shell exited with code 5.');
    await button('New shell').click();
    await shows('Shift+Tab');
    await follow('Logs');
    await shows('sum 42', log);
    await follow('Charts');
    await shows(/\d (B|KiB|MiB)$/, page.getByRole('figure').filter({ hasText: 'Memory' }));
    await button('Day').click();
    expect(page.url()).to.match(/charts\?range=day$/);
    await button('Hour').click();
    await follow('Inspect');
    await shows('"DesiredState"');
  });

  it('labels, drains and activates a node', async () => {
    const spec = async () =>
      (await inspect<{ Spec: { Labels: object; Availability: string } }>('/nodes/node-3')).Spec;
    await follow('Nodes');
    await shows('shop_data');
    await button('Labels: node-3').click();
    await answer('Save', `zone = eu\nnote=${hostile}`);
    expect((await spec()).Labels).to.deep.equal({ zone: 'eu', note: hostile });
    await follow('node-3');
    await shows(`note=${hostile}`);
    await shows(/\d%$/, page.getByRole('figure').filter({ hasText: 'Disk used' }));
    await button('Drain').click();
    await shows('service odd goes down and stays down', page.getByRole('dialog'));
    await answer('Drain');
    await shows('Node node-3 is drained.');
    await button('All tasks').click();
    await shows(/Shutdown/, row('odd.1'));
    await button('Current').click();
    await button('Activate').click();
    await button('Drain').waitFor();
    expect((await spec()).Availability).to.equal('active');
  });

  it('shows routes with their traffic, and runs a job now', async () => {
    await follow('Routes');
    await shows(/Expires in/, row(hosts[1]));
    await shows(/^[\d.]+%$/, row(hosts[1]));
    await follow('shop_api');
    await shows('2 to 6 replicas');
    await shows(/^[\d.]+\/s$/, page.getByRole('figure').filter({ hasText: 'Requests' }));
    await follow('Jobs');
    await button('Run now: shop_report').click();
    await answer('Run now');
    await shows('Succeeded', row('shop_report'));
    await shows(/now|ago/, row('shop_report').getByRole('cell').nth(4));
    await follow('Logs: shop_report');
    await shows('report sent');
  });

  it('searches the logs of a removed service, and says when a service has printed nothing', async () => {
    await createService(cluster, 'gone', { script: 'echo Needle; seq 6000; exec sleep 999' });
    await visit(page, 'services/gone/logs');
    const log = page.getByRole('log');
    await shows(/6000$/, log);
    await page.getByLabel('Search logs').fill('needle');
    await button('Search the last 7 days').click();
    await shows('Needle', log.locator('mark'));
    await cluster.ask(1, 'DELETE', '/services/gone');
    await visit(page, 'services/gone');
    await follow('its logs');
    await shows('5,000 lines (older lines are not shown)');
    await page.getByLabel('Search logs').fill('needle');
    await shows('1 matching line');
    await visit(page, 'services/shop_db/logs');
    await shows('No output yet');
  });

  it("shows a volume's home, last backup and drill", async () => {
    await follow('Volumes');
    await shows(/^Home: node-\d$/, row('shop_data'));
    await shows('no backup target');
    await backUpShop(cluster);
    await shows(/^(Healthy|Files intact)/, row('shop_data'));
    expect(await row('shop_data').locator('time').count()).to.equal(2);
  });

  testDailyJobs({ cluster, openPage, checkAccessibility });

  it('shows the problems of enxame status and their alerts, and errors and restarts on a phone', async () => {
    await visit(page, '');
    await shows('Requests to service checkout are failing', section('Problems'));
    await shows('Open hung', section('Problems'));
    await shows('sent to ops', section('Open alerts').getByRole('listitem').filter({ hasText: 'checkout' }));
    // Counts and ages change between the two readings.
    const steady = (messages: string[]): string[] => messages.map((text) => text.replace(/\d+/g, 'N'));
    await eventually('the same problems', waitMs, async () => {
      const { stdout } = await run(process.execPath, [enxameMain, 'status', '--json'], {
        env: cluster.dockerEnvironment(),
      });
      const { problems } = JSON.parse(stdout) as { problems: { message: string }[] };
      const shown = await section('Problems').locator('.problem-head p').allTextContents();
      const listed = problems.slice(0, 10).map(({ message }) => message);
      // The page is up to 5 s behind, and `eventually` would not try again after a failed assertion.
      if (steady(shown).join() !== steady(listed).join()) throw new Error(JSON.stringify({ shown, listed }));
      return true;
    });
    await page.setViewportSize({ width: 390, height: 844 });
    for (const path of ['routes', 'services']) {
      await visit(page, path);
      await shows('100%', row('checkout'));
      await shows('Failing', row('checkout'));
    }
    await shows(/^\d+ restarts?/, row('crashing'));
    await visit(page, 'services/crashing/logs');
    await shows(/^\d\d:\d\d:\d\d$/, page.getByRole('log'));
    await page.setViewportSize({ width: 1440, height: 900 });
  });

  it('pauses a job that hangs, cancels its run and resumes it', async () => {
    await follow('Jobs');
    await shows('Overdue', row('hung'));
    await shows(/\d+ runs skipped/, row('hung'));
    await button('Pause: hung').click();
    await answer('Pause');
    await shows(/^Paused$/, row('hung'));
    await button('Cancel run: hung').click();
    await answer('Stop the run');
    await shows('cancelled by token dashboard-', row('hung'));
    await button('Resume: hung').click();
    await shows(/^(Running|Overdue)$/, row('hung'));
  });

  it('folds repeated events, and shows only problems on request', async () => {
    await follow('Activity');
    await page.getByLabel('Filter activity').fill('hung was skipped');
    await shows(/^\d+ times$/);
    await page.getByLabel('Filter activity').fill('crashing');
    await shows('Service crashing was created');
    await button('Problems only').click();
    await button('Week').click();
    await shows('The last 7 days');
    await shows('exited with code 3');
    expect(await page.getByText('was created').count()).to.equal(0);
  });

  it('puts events and the audit log on one timeline', async () => {
    await follow('Activity');
    await page.getByLabel('Filter activity').fill('shop_worker');
    await shows('scaled from 3 to 4');
    await shows(/^dashboard-\w+ from 127\.0\.0\.1$/);
    await button('Audit log').click();
    await page.getByText('scaled from 3 to 4').waitFor({ state: 'detached' });
    await button('Events').click();
    await page.reload();
    await shows('scaled from 3 to 4');
    expect(await page.getByText('POST /services').count()).to.equal(0);
  });

  it('searches everything from the keyboard, and shows hostile text as text', async () => {
    for (const [text, result, title] of [
      ['API.shop', hosts[1], 'shop_api'],
      ['zone=eu', 'node-3', 'node-3'],
      ['shop_db.1', 'shop_db.1', 'shop_db.1'],
    ] as const) {
      await page.keyboard.press('/');
      await page.getByRole('combobox').fill(text);
      await shows(result, page.getByRole('option', { selected: true }));
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { name: title, exact: true }).waitFor();
    }
    await button('Search').click();
    await page.getByRole('combobox').fill(hostile);
    await shows('odd', page.getByRole('listbox'));
    await checkAccessibility();
    await page.keyboard.press('Escape');
    const escaped = encodeURIComponent(hostile);
    for (const path of ['services', 'nodes', 'volumes', 'routes', 'jobs', 'activity', 'services/odd']) {
      await visit(page, `${path}?q=${escaped}!`);
      await shows(`Nothing matches “${hostile}!”`);
    }
    await visit(page, `services/${escaped}`);
    await shows(hostile, page.locator('h1'));
  });

  it('passes the accessibility check in light and dark, and fits a phone', async () => {
    const paths = [
      '',
      'services',
      'services/crashing',
      'services/shop_api',
      'nodes',
      'volumes',
      'routes',
      'jobs',
      'alerts',
      'activity',
    ];
    for (const path of paths) {
      await visit(page, path);
      await checkAccessibility();
    }
    await button('Switch to dark theme').click();
    await page.setViewportSize({ width: 375, height: 700 });
    for (const path of paths) {
      await visit(page, path);
      expect(await page.evaluate('document.documentElement.scrollWidth'), path).to.equal(375);
      if (paths.indexOf(path) < 3) await checkAccessibility();
    }
    await button('Switch to light theme').click();
    await page.setViewportSize({ width: 1440, height: 900 });
  });

  it('refuses a used link, and disables what a viewer may not do, with the reason', async () => {
    const viewer = await openPage(link);
    await shows('already used or has expired', viewer);
    await checkAccessibility(viewer);
    await viewer.goto(await loginLink(cluster, 'viewer'));
    await viewer.getByRole('link', { name: 'Services', exact: true }).click();
    await button('Scale: shop_web', viewer).and(viewer.locator('[aria-disabled=true]')).press('Enter');
    await shows('This needs the operator role, and you are logged in as viewer.', viewer);
    const { items } = await inspect<{ items: { name: string; role: string }[] }>('/enxame/v1/tokens');
    await cluster.ask(1, 'DELETE', `/enxame/v1/tokens/${items.find(({ role }) => role === 'viewer')?.name}`);
    await shows('Your session has ended', viewer);
    await viewer.close();
  });

  it("takes a pasted token on another manager's HTTPS port, shows only its stacks and their problems, and logs out", async () => {
    const body = { name: 'shop-ops', role: 'operator', stacks: ['shop', 'pay'] };
    const { token, url } = (
      await cluster.ask<{ token: string; url: string }>(2, 'POST', '/enxame/v1/tokens', { body })
    ).body;
    const other = await openPage(`${url}/dashboard/services`);
    let sent = '';
    other.on('websocket', (socket) => socket.on('framesent', ({ payload }) => (sent += String(payload))));
    await other.getByLabel('Paste an API token').fill(hostile);
    await button('Log in', other).click();
    await shows('This is not an API token', other);
    await other.getByLabel('Paste an API token').fill(token);
    await button('Log in', other).click();
    await shows('shop_web', other);
    expect([
      await other.getByText('crashing').count(),
      await other.evaluate('document.cookie'),
    ]).to.deep.equal([0, '']);
    await shows('Failing', other.getByRole('row').filter({ hasText: 'checkout' }));
    await button('Restart: shop_db', other).click();
    await button('Restart', other.getByRole('dialog')).click();
    await shows('Restarting shop_db', other);
    await other.getByRole('link', { name: 'Overview' }).click();
    await shows('Requests to service checkout are failing', other);
    expect(await other.locator('.problems').first().innerText()).not.to.match(/crashing|hung|node-\d/);
    await shows(/ \d+ tasks?$/, other.locator('.node-card'));
    expect(sent).to.include('of=services').and.not.include('of=cluster');
    await button('Log out', other).click();
    await shows('Log in to Enxame', other);
    await other.close();
  });

  it('says when the cluster has no quorum, and reconnects by itself', async () => {
    await visit(page, 'services');
    const managers = [2, 3].map((node) => cluster.managerPid(node));
    for (const pid of managers) process.kill(pid, 'SIGSTOP');
    try {
      await shows('The cluster has no quorum.');
      await shows('This page is stale');
      await shows('shop_web');
    } finally {
      for (const pid of managers) process.kill(pid, 'SIGCONT');
    }
    await page.getByRole('alert').waitFor({ state: 'detached' });
    // A write that fails while the managers elect a leader may still be stored.
    await eventually('a new service', waitMs, async () => {
      if ((await cluster.ask(1, 'GET', '/services/later')).status !== 200)
        await createService(cluster, 'later', { replicas: 0 });
      return true;
    });
    await shows('Stopped', row('later'));
  });
});
