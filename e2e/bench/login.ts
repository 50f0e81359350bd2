/** `npm run bench -- login`: what a visitor's login adds to the gateway's processor time for a request. */
import { readFileSync } from 'node:fs';
import { launchBrowser, newPage } from '../dashboard/browser.js';
import { run, shell, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { dashboardHost, NodeProvider } from '../harness/openid-providers.js';
import { machineLoad, spread, summarize } from './figures.js';

export async function benchLogin(): Promise<void> {
  const cluster = new TestCluster('bench-login', 0);
  const [gateway, provider] = [new GatewayClient(cluster), new NodeProvider()];
  await cluster.up();
  try {
    await Promise.all([provider.start(cluster.addressOf(1)), cluster.loadDemo()]);
    const create = (name: string, more = ''): string =>
      `docker service create -d --no-resolve-image --name ${name} -l enxame.http=${name}.example.test -l enxame.http.port=8080 ${more} enxame/demo:1`;
    const script = [
      provider.enableCommand,
      create('plain'),
      create('private', '-l enxame.http.login=group:staff'),
    ];
    await shell(script.join('\n'), cluster.dockerEnvironment());
    for (const url of ['https://plain.example.test', `https://${dashboardHost}/login/info`])
      await gateway.until(url);
    const cookie = await logIn(cluster.addressOf(1));
    await gateway.until('https://private.example.test', 200, { headers: { cookie } });
    const cases = [
      ['plain', 'a=b'],
      ['plain', cookie],
      ['private', cookie],
    ] as const;
    const samples = cases.map((): number[] => []);
    for (let turn = 0; turn < 5; turn++)
      for (const [index, [name, sent]] of cases.entries())
        samples[index]!.push(await microsecondsOf(gateway, cluster.addressOf(1), name, sent));
    for (const [index, [name, sent]] of cases.entries())
      console.log(
        `${name} site, cookie of ${sent.length} bytes: ${spread(summarize(samples[index]!))} µs per request`,
      );
    console.log(`load ${machineLoad()}`);
  } finally {
    provider.stop();
    await cluster.end();
  }
}

async function logIn(address: string): Promise<string> {
  const browser = await launchBrowser(
    `--host-resolver-rules=MAP *.example.test ${address}, MAP * ~NOTFOUND, EXCLUDE ${address}`,
  );
  try {
    const page = await newPage(browser, { ignoreHTTPSErrors: true });
    await page.goto('https://private.example.test');
    return (await page.context().cookies(page.url())).map(({ name, value }) => `${name}=${value}`).join('; ');
  } finally {
    await browser.close();
  }
}

async function microsecondsOf(
  gateway: GatewayClient,
  address: string,
  name: string,
  cookie: string,
): Promise<number> {
  const worker = gateway.processes(1).workers.at(-1)!;
  const ticks = (): number => {
    const [user, system] = readFileSync(`/proc/${worker}/stat`, 'utf8').split(' ').slice(13);
    return Number(user) + Number(system);
  };
  const before = ticks();
  const headers = ['-H', `:authority: ${name}.example.test`, '-H', `cookie: ${cookie}`];
  const { stdout } = await run('h2load', ['--h1', '-c', '32', '-D', '3', ...headers, `https://${address}/`]);
  const [, count, others] = /status codes: (\d+) 2xx, (.*)/.exec(stdout) ?? [];
  if (others !== '0 3xx, 0 4xx, 0 5xx') throw new Error(stdout);
  return ((ticks() - before) * 10_000) / Number(count);
}
