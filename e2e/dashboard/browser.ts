/** Debian's Chromium, logged in to a test cluster's dashboard. */
import { execFileSync } from 'node:child_process';
import { accessSync, constants, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { enxameMain, run, type TestCluster } from '../harness/cluster.js';

function findChromium(): string {
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    try {
      accessSync(join(folder, 'chromium'), constants.X_OK);
      return join(folder, 'chromium');
    } catch {
      // Not in this directory.
    }
  }
  throw new Error('chromium is not in PATH: run "apt install chromium"');
}

/** Compiles `steady_network.c`, and returns the library's path. */
function steadyNetwork(): string {
  const root = fileURLToPath(new URL('../../..', import.meta.url));
  const library = join(root, 'build', `steady-network-${process.pid}.so`);
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, join(root, 'e2e/dashboard/steady_network.c')]);
  process.once('exit', () => rmSync(library, { force: true }));
  return library;
}

export function launchBrowser(...flags: string[]): Promise<Browser> {
  // Without these flags, Chromium keeps contacting Google's servers.
  const offline = [
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--disable-quic',
  ];
  return chromium.launch({
    executablePath: findChromium(),
    env: { ...process.env, LD_PRELOAD: steadyNetwork() },
    args: [...offline, '--no-first-run', '--disable-gpu', '--no-proxy-server', ...flags],
  });
}

export async function loginLink(cluster: TestCluster, role = 'admin', node = 1): Promise<string> {
  const env = cluster.dockerEnvironment(node);
  const { code, stdout, stderr } = await run(process.execPath, [enxameMain, 'dashboard', '--role', role], {
    env,
  });
  if (code !== 0) throw new Error(`enxame dashboard: ${stderr}`);
  return /https?:\S+/.exec(stdout)![0];
}

/** Opens a page in a new browser profile that is not logged in. */
export async function newPage(browser: Browser, options: BrowserContextOptions = {}): Promise<Page> {
  const context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    reducedMotion: 'reduce',
    ...options,
  });
  context.setDefaultTimeout(60_000);
  return context.newPage();
}

/** Goes to a view without loading the page again, as the browser's back button does. */
export async function visit(page: Page, path: string): Promise<void> {
  await page.evaluate(
    `history.pushState(null, '', ${JSON.stringify(`/dashboard/${path}`)}); dispatchEvent(new PopStateEvent('popstate'))`,
  );
  // The earlier page has a heading too, and perhaps the same buttons, until the next render.
  await page.evaluate('new Promise((done) => requestAnimationFrame(() => setTimeout(done)))');
  await page.locator('h1').waitFor();
  await page.locator('.loading').first().waitFor({ state: 'detached' });
}
