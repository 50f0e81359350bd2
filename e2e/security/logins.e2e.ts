/** People, jobs and visitors log in to three managers, through real providers and Chromium. The steps build on each other. */
import { expect } from 'chai';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { JobIssuer } from '../../apps/manager/src/access/logins/testing/job-issuer.js';
import { launchBrowser, loginLink, newPage } from '../dashboard/browser.js';
import { eventually, shell, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { dashboardHost, Glewlwyd, NodeProvider } from '../harness/openid-providers.js';
import { itForRelease } from '../harness/release-only.js';

const dashboard = `https://${dashboardHost}`;
const site = 'https://site.example.test';

describe('logins', function () {
  this.timeout(240_000);
  const cluster = new TestCluster('e2e-logins', 0, 3);
  const gateway = new GatewayClient(cluster);
  const [provider, glewlwyd, jobs] = [new NodeProvider(), new Glewlwyd(), new JobIssuer()];
  const anna = provider.person;
  const home = mkdtempSync(join(tmpdir(), 'enxame-logins-'));
  const elsewhere = (script: string, more = {}) =>
    shell(script, { DOCKER_HOST: '', DOCKER_CONFIG: home, ...more });
  let browser: Browser;
  let visitor: { cookie: string };

  async function admin(script: string): Promise<string> {
    const { code, stdout, stderr } = await shell(script, cluster.dockerEnvironment());
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }

  async function open(url: string): Promise<Page> {
    const page = await newPage(browser, { ignoreHTTPSErrors: true });
    await page.goto(url);
    return page;
  }

  const textAt = async (url: string): Promise<string> => (await open(url)).locator('body').innerText();

  async function signIn(): Promise<Page> {
    const page = await open(dashboard);
    await page.getByRole('link', { name: 'Sign in' }).click();
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    return page;
  }

  before(async () => {
    await cluster.up(['--heartbeat-ms', '2000']);
    const address = cluster.addressOf(1);
    await Promise.all([provider.start(address), jobs.start(address), cluster.loadDemo()]);
    browser = await launchBrowser(
      `--host-resolver-rules=MAP *.example.test ${cluster.addressOf(2)}, MAP * ~NOTFOUND, EXCLUDE ${address}`,
    );
    await admin(provider.enableCommand);
    await gateway.until(`${dashboard}/login/info`);
  });
  afterEach(async () => {
    Object.assign(provider, { person: anna, hangs: false });
    for (const context of browser.contexts()) await context.close();
  });
  after(async () => {
    await browser?.close();
    for (const each of [provider, glewlwyd]) each.stop();
    jobs.close();
    rmSync(home, { recursive: true });
    await cluster.end();
  });

  it('admits a person to the dashboard only with a grant, and by a verified address', async () => {
    expect(await textAt(`${dashboard}/login/dashboard`)).to.include('No grant matches anna@example.test');
    await admin('enxame sso grant user:anna@example.test --role viewer');
    provider.person = { ...anna, email_verified: false };
    expect(await textAt(`${dashboard}/login/dashboard`)).to.include('no verified mail address');
    provider.person = anna;
    const page = await signIn();
    expect(await admin('enxame token ls')).to.match(/anna@example\.test.* viewer/);
    await admin('enxame sso revoke user:anna@example.test');
    await page.reload();
    await page.getByRole('link', { name: 'Sign in' }).waitFor();
  });

  it("accepts the provider's answer once, in the browser that asked, and after a rotation of its key", async () => {
    await admin('enxame sso grant group:staff --role deployer --stack shop');
    provider.rotateKey();
    const page = await open('about:blank');
    const returned = page.waitForRequest(/login\/callback/);
    await page.goto(`${dashboard}/login/dashboard`);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    const answer = await returned;
    const { cookie = '' } = await answer.allHeaders();
    expect((await gateway.send(answer.url())).body).to.include('began in another browser');
    expect((await gateway.send(answer.url(), { headers: { cookie } })).body).to.include('invalid_grant');
  });

  it('logs a laptop in with a code', async () => {
    const [, fingerprint] = /CA fingerprint: +(\S+)/.exec(await admin('enxame sso status'))!;
    const login = elsewhere(
      `enxame login ${cluster.addressOf(3)} --sso --fingerprint ${fingerprint} > ${home}/said`,
    );
    const [, url, code] = await eventually(
      'the code',
      30_000,
      async () => /Open (\S+) .*: (\S+)/.exec(readFileSync(`${home}/said`, 'utf8')) ?? undefined,
    );
    const page = await open(url!);
    await page.getByRole('textbox').fill(code!.toLowerCase());
    await page.getByRole('button').click();
    await page.getByText('You are logged in').waitFor();
    expect(await login).to.include({ code: 0 });
    expect(await elsewhere('docker service ls')).to.include({ code: 0 });
    expect((await elsewhere('docker node update --availability drain node-3')).stderr).to.include(
      'permission denied',
    );
  });

  it('logs a job in once, by the line that the rule prints', async () => {
    writeFileSync(`${home}/ca`, jobs.caPem);
    const printed = await admin(
      `enxame trust add ci --issuer ${jobs.url} --ca ${home}/ca --github-repository-id 123 --ref refs/heads/main --role admin`,
    );
    const [[line], [aud]] = [
      /enxame login .*/.exec(printed)!,
      /(?<=Audience: ).*/.exec(await admin('enxame trust ls'))!,
    ];
    const job = { ENXAME_OIDC_TOKEN: await jobs.sign({ aud }) };
    expect(await elsewhere(`${line} && docker node update --label-add a=b node-3`, job)).to.include({
      code: 0,
    });
    expect((await elsewhere(line, job)).stderr).to.include('used already');
    const said = await eventually(
      'the event',
      30_000,
      async () => (await admin('enxame events')).match(/node node-3 .* by job:ci.*/) ?? undefined,
    );
    expect([
      said[0].includes('set a=b'),
      (await admin('enxame events')).match(/Trust rule ci.*/g),
    ]).to.deep.equal([true, ['Trust rule ci was added by root.']]);
  });

  it('protects a site, and tells it who the visitor is', async () => {
    await admin(
      `docker service create -d -q --no-resolve-image --name site --constraint node.hostname==node-3 -l enxame.http=site.example.test -l enxame.http.port=8080 -l enxame.http.login=group:staff enxame/demo:1`,
    );
    await cluster.allRunning('site', 1, 60_000);
    await gateway.until(site, 401, { headers: { 'remote-user': 'anna@example.test' } });
    const page = await open(`${site}/headers?a=b`);
    expect([page.url(), /remote-user: (.*)/.exec(await page.locator('body').innerText())?.[1]]).to.deep.equal(
      [`${site}/headers?a=b`, 'anna@example.test'],
    );
    const [{ name, value } = { name: '', value: '' }] = await page.context().cookies(site);
    visitor = { cookie: `${name}=${value}` };
    const forged = { 'remote-user': 'root', remote_groups: 'admins', cookie: `a=1; ${visitor.cookie}; b=2` };
    // The second request on a node is answered from the gateway's memory.
    for (const node of [1, 1, 3]) {
      const { body } = await gateway.until(`${site}/headers`, 200, { node, headers: forged });
      expect(body.match(/^(remote.|cookie).*/gm)?.sort()).to.deep.equal([
        'cookie: a=1; b=2',
        'remote-groups: staff',
        'remote-user: anna@example.test',
      ]);
    }
    for (const cookie of [visitor.cookie.replace('~anna', '~root'), visitor.cookie.replace(/~\d/, '~9')])
      expect((await gateway.send(site, { headers: { cookie } })).status).to.equal(401);
    provider.person = { ...anna, groups: ['guests'] };
    expect(await textAt(site)).to.include('may not visit this site');
  });

  it("gives a public path of that host name neither the visitor's cookie nor a forged name", async () => {
    await admin(
      'docker service create -d -q --no-resolve-image --name open --constraint node.hostname==node-3 -l enxame.http=site.example.test/headers,open.example.test -l enxame.http.port=8080 enxame/demo:1',
    );
    await gateway.until(`${site}/headers`);
    // A missing secret closes the private route.
    for (const [auth, status] of [
      ['missing', 404],
      ['off', 401],
    ] as const) {
      await admin(`docker service update -d --label-add enxame.http.auth=${auth} site`);
      await gateway.until(site, status);
      for (const host of ['site.example.test', 'SITE.example.test.:443'])
        expect(
          (await gateway.send(`${site}/headers`, { headers: { ...visitor, host, 'remote-user': 'root' } }))
            .body,
        )
          .to.match(/^GET/)
          .and.not.match(/remote-|enxame-login/);
    }
    expect(
      (await gateway.send('https://open.example.test/headers', { headers: { 'remote-user': 'a' } })).body,
    ).to.include('remote-user: a');
  });

  it('sends a ticket to no other site, and keeps the label', async () => {
    for (const to of [
      'https://other.example.test/',
      `${site}@other.example.test/`,
      'http://site.example.test/',
    ])
      expect((await gateway.send(`${dashboard}/login/site?to=${to}`)).status, to).to.equal(400);
    const dropped = await shell(
      'docker service update -d --label-rm enxame.http.login site',
      cluster.dockerEnvironment(),
    );
    expect(dropped.stderr).to.include('enxame.http.login=off');
  });

  it('keeps visitors and tokens while the provider hangs, and goes on under a new leader', async () => {
    provider.hangs = true;
    await eventually('a refusal', 60_000, async () =>
      (await gateway.send(`${dashboard}/login/dashboard`)).body.includes('Cannot read the settings'),
    );
    expect((await gateway.send(site, { node: 2, headers: visitor })).status).to.equal(200);
    const link = await loginLink(cluster);
    await (await open(dashboard + link.slice(link.indexOf('/dashboard'))))
      .getByRole('heading', { name: 'Overview' })
      .waitFor();
    provider.hangs = false;
    process.kill(cluster.managerPid(await cluster.leader([1, 2, 3])), 'SIGKILL');
    await cluster.allReachable([1, 2, 3], 3, 60_000);
    await gateway.until(`${dashboard}/login/dashboard`, 303);
    await signIn();
  });

  itForRelease('works with glewlwyd too', async () => {
    await glewlwyd.start(cluster.addressOf(1));
    await admin(`${glewlwyd.enableCommand} --scope openid; enxame sso grant group:ops --role operator`);
    const page = await open(`${dashboard}/login/dashboard`);
    await page.locator('#username').fill('anna');
    await page.locator('#password').fill(glewlwyd.password);
    await page.locator('#loginbut').click();
    await page.getByRole('button', { name: 'Continue' }).first().click();
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    expect(await admin('enxame token ls')).to.match(/id:.* operator/);
  });

  it('admits nobody to a private site without a provider', async () => {
    await admin('enxame sso disable');
    await gateway.until(site, 503, { headers: visitor });
    expect((await gateway.send(site, { headers: visitor })).body).to.include('has no provider');
  });
});
