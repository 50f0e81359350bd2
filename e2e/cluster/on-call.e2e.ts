/** Breaks a cluster in many ways at once. Each fault must give one problem, one alert and one recovery, across a change of leader. */
import type { Operations } from '#libs/api-client';
import { createRootCa, issueSiteCertificate } from '#libs/pki';
import type { Problem } from '#libs/status';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { allDelivered, HttpReceiver, MailReceiver } from '../harness/alert-receivers.js';
import { loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { demo, routed, serviceFaults, type Fault } from './faults.js';

const managers = [1, 2, 3];
const takenPort = 18_937;
const nodeKey = 'node/node/node-4';
const onWorker = ['lost', 'gone'];

describe('a cluster with many faults', function () {
  this.timeout(240_000);
  this.bail(true);
  const cluster = new TestCluster('e2e-on-call', 1, 3);
  const gateway = new GatewayClient(cluster);
  const portHolder = createServer();
  const nft = `ip netns exec enxame-${cluster.name}-node-4 nft`;
  /** The suggested commands, by service. */
  const suggested = new Map<string, string[]>();
  const brokenAtMs = new Map<string, number>();
  let faults: Fault[];
  let keys: string[];
  let hook: HttpReceiver;
  let mail: MailReceiver;
  let visits: NodeJS.Timeout | undefined;

  /** Runs a line as a user would paste it, through a manager that does not lead at first. */
  async function paste(line: string, code = 0): Promise<string> {
    const script = `enxame() { "${process.execPath}" "${enxameMain}" "$@"; }\n${line}`;
    const result = await run('sh', ['-c', script], { env: cluster.dockerEnvironment(2), timeoutMs: 120_000 });
    expect(result.code, `${line}\n${result.stderr}${result.stdout.slice(-2000)}`).to.equal(code);
    return result.stdout;
  }

  const create = (name: string, role: string, rest: string) =>
    paste(
      `docker service create -d --no-resolve-image --name ${name} --stop-grace-period 0s --update-monitor 1s --constraint node.role==${role} ${rest}`,
    );
  const get = async <Name extends 'getStatus' | 'getStats' | 'explainService'>(path: string) =>
    (await cluster.ask<Operations[Name]['response']>(2, 'GET', `/enxame/v1/${path}`)).body;
  const rootKeys = (problems: Problem[]): string[] =>
    problems.flatMap(({ key, causeKey }) => (causeKey ? [] : key)).sort();
  const metrics = async (): Promise<string> =>
    (await fetch(`http://${cluster.addressOf(await cluster.leader(managers))}:9323/metrics`)).text();

  /** Retries slowly, because the status queries every node. */
  async function until(what: string, timeoutMs: number, check: () => unknown): Promise<void> {
    await eventually(what, timeoutMs, async () => {
      await sleep(1_000);
      await check();
      return true;
    });
  }

  function expectSame(actual: string[], expected: string[]): void {
    const odd = [
      ...actual
        .filter((each, at) => !expected.includes(each) || actual.indexOf(each) < at)
        .map((each) => `+${each}`),
      ...expected.filter((each) => !actual.includes(each)).map((each) => `-${each}`),
    ];
    if (odd.length > 0) throw new Error(odd.join(', '));
  }

  function expectMessages(...types: string[]): void {
    for (const messages of [hook.notices(), mail.mails])
      expectSame(
        messages.map(({ type, key }) => `${type} ${key}`),
        types.flatMap((type) => keys.map((key) => `${type} ${key}`)),
      );
  }

  const untilMetricsAgree = () =>
    until('the same problems in the metrics', 90_000, async () => {
      const found = (await metrics()).matchAll(/^enxame_problem\{key="([^"]+)".*cause=""\} 1$/gm);
      expectSame(
        Array.from(found, ([, key]) => key!),
        keys,
      );
    });

  before(async () => {
    await cluster.up();
    await Promise.all([cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]), loadBusybox(cluster)]);
    [hook, mail] = await Promise.all([
      HttpReceiver.start(cluster.addressOf(1)),
      MailReceiver.start(cluster.addressOf(1)),
    ]);
    await once(portHolder.listen(takenPort, '0.0.0.0'), 'listening');
    faults = serviceFaults(takenPort);
    keys = [nodeKey, ...faults.map(({ key }) => key)].sort();
    const nowMs = Date.now() - 360 * 24 * 3_600_000;
    const { pem } = await issueSiteCertificate({
      ca: await createRootCa({ nowMs }),
      names: ['expiry.localhost'],
      nowMs,
    });
    for (const name of ['old.crt', 'old.key'])
      await cluster.docker(['secret', 'create', name, '-'], { input: pem });
    for (const name of onWorker) await create(name, 'worker', `${routed(name)} ${demo}`);
    await create('fine', 'manager', `${routed('fine')} ${demo}`);
    for (const each of faults) if (each.update) await create(each.service, 'manager', each.create);
    for (const each of faults) if (each.update) await cluster.allRunning(each.service, 1, 60_000);
    for (const name of [...onWorker, 'fine'])
      await gateway.until(`https://${name}.localhost/`, 200, { node: 2 });
    visits = setInterval(() => {
      for (const name of ['port', 'errors', 'local', 'crash', 'lost', 'fine'])
        gateway.send(`https://${name}.localhost/`, { node: 2, waitMs: 10_000 }).catch(() => undefined);
    }, 700);
  });
  after(async () => {
    clearInterval(visits);
    portHolder.close();
    await cluster.end();
    await Promise.all([hook?.close(), mail?.close()]);
  });

  it('finds the right problem for each fault within 90 s', async () => {
    for (const { service, key, ...how } of faults) {
      await (how.update
        ? paste(`docker service update -d ${how.update} ${service}`)
        : create(service, 'manager', how.create));
      brokenAtMs.set(key, Date.now());
    }
    const drop = (chain: string) =>
      `chain ${chain} { type filter hook ${chain} priority -300; policy drop; };`;
    await paste(`${nft} 'table inet cut { ${drop('input')} ${drop('output')} }'`);
    brokenAtMs.set(nodeKey, Date.now());
    const unseen = new Map([
      [nodeKey, /node-4 is down/],
      ...faults.map(({ key, shows }) => [key, shows] as const),
    ]);
    const tookMs = new Map<string, number>();
    await until('all problems', 100_000, async () => {
      const { problems } = await get<'getStatus'>('status');
      for (const { key, message, details } of problems)
        if (unseen.get(key)?.test([message, ...details].join('\n')) && unseen.delete(key))
          tookMs.set(key, Date.now() - brokenAtMs.get(key)!);
      if (unseen.size > 0)
        throw new Error(
          `${[...unseen.keys()].join(', ')}: ${JSON.stringify(problems.filter(({ key }) => unseen.has(key)))}`,
        );
      expectSame(rootKeys(problems), keys);
    });
    const slowest = [...tookMs].slice(-4).map(([key, ms]) => `${key} after ${Math.round(ms / 1000)} s`);
    console.log(`      ${tookMs.size} faults; found last: ${slowest.join(', ')}`);
    expect([...tookMs].filter(([, ms]) => ms > 90_000)).to.deep.equal([]);
    // Only now, because on a slow machine the first start of a service would count as a problem too.
    await paste(`enxame alert add hook --webhook ${hook.url} --after 15s`);
    await paste(`enxame alert add mail --email ops@example.com --smtp ${mail.url} --after 15s`);
  });

  it('shows the same problems in status, why and the metrics', async () => {
    const { problems } = JSON.parse(await paste('enxame status --json', 1)) as { problems: Problem[] };
    expectSame(rootKeys(problems), keys);
    for (const name of onWorker)
      expect(problems.find(({ key }) => key === `tasks/service/${name}`)).to.include({
        causeNode: 'node-4',
        causeKey: nodeKey,
      });
    for (const { service, key } of faults) {
      const { asDeclared, causes } = await get<'explainService'>(`services/${service}/why`);
      expect(asDeclared, service).to.equal(false);
      const commands = causes.flatMap(({ suggestions }) =>
        suggestions.flatMap(({ command }) => command ?? []),
      );
      suggested.set(service, [...problems.find((each) => each.key === key)!.commands, ...commands]);
    }
    expect(await paste('enxame why port', 1)).to.contain('the task listens on port 8080');
    expect(await paste('enxame why fine')).to.contain('No problem was found');
    await untilMetricsAgree();
    expect(await metrics())
      .to.match(/^traefik_tls_certs_not_after\{.*sans="expiry.localhost",serial="\d+"\} \d{10}$/m)
      .and.match(/^traefik_service_server_up\{service="fine@swarm",url="http:.*:8080"\} 1$/m)
      .and.match(/^traefik_service_server_up\{service="lost@swarm",url=""\} 0$/m)
      .and.match(/^enxame_job_runs_since_success\{service="hung",stack="",state="skipped"\} \d\d/m)
      .and.match(/^enxame_service_out_of_memory_24h\{service="memory",stack=""\} [1-9]/m);
    expect(
      (await get<'getStatus'>('status')).restarts.find(({ service }) => service === 'crash')?.count,
    ).to.be.at.least(3);
    const { items } = await get<'getStats'>('stats?of=nodes&id=node-1&history=hour');
    expect(items[0]?.diskHistory?.[0]?.freeBytes).to.be.greaterThan(0);
  });

  it('suggests commands that work as printed', async () => {
    for (const command of new Set([...suggested.values()].flat())) {
      expect(command.split('#')[0], 'a placeholder').not.to.match(/\b[A-Z_]+\b/);
      // The commands that change something run in the last test.
      if (/^(docker service (ps|inspect)|enxame routes) /.test(command)) await paste(command);
      if (!command.startsWith('enxame logs ')) continue;
      // It exits 1 because the dead node may have logs too.
      const output = await paste(`${command} 2>&1`, 1);
      expect(output.replace(/^\S+Z \S+@node-\d \|.*\n/gm, '')).to.match(
        /^.*logs from node-4 are missing.*\n$/,
      );
      if (command.includes(' crash ')) expect(output).to.match(/Z crash\.1\./);
    }
    expect(suggested.get('crash')).to.include('enxame logs crash --tail 20');
    await paste('docker service logs --tail 20 crash');
  });

  it('sends one alert for each fault', () => until('the alerts', 60_000, () => expectMessages('problem')));

  it('neither repeats nor ends an alert under a new leader', async () => {
    await allDelivered(cluster);
    const old = await cluster.leader(managers);
    const pid = cluster.managerPid(old);
    // A manager that is only killed may restart in time to win the election.
    process.kill(pid, 'SIGSTOP');
    await eventually(
      'another leader',
      30_000,
      async () => (await cluster.leader(managers.filter((node) => node !== old))) !== old,
    ).finally(() => process.kill(pid, 'SIGKILL'));
    await untilMetricsAgree();
    expectMessages('problem');
  });

  it('sends one recovery for each fault after the suggested fixes', async () => {
    await paste(`${nft} delete table inet cut`);
    await Promise.all(
      faults.map(async ({ service, fix }) => {
        for (const step of fix) {
          const line =
            typeof step === 'string'
              ? `docker service update -d ${step} ${service}`
              : suggested.get(service)!.find((each) => step.test(each));
          await paste(
            line ?? expect.fail(`${String(step)} is not among ${suggested.get(service)!.join('\n')}`),
          );
        }
      }),
    );
    await until('the recoveries', 150_000, () => expectMessages('problem', 'resolved'));
    expect(await paste('enxame status')).to.contain('No problems found.');
  });
});
