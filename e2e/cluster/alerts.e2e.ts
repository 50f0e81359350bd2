/** Alerts sent to real local servers, and the event history. */
import type { EventList } from '#libs/api-client';
import { expect } from 'chai';
import { createHmac } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { allDelivered, HttpReceiver, MailReceiver } from '../harness/alert-receivers.js';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';

describe('alerts and events', function () {
  this.timeout(300_000);
  const cluster = new TestCluster('alerts', 0, 3);
  const managers = [1, 2, 3];
  const stuck = 'tasks/service/stuck';
  let hook: HttpReceiver, chat: HttpReceiver, dead: HttpReceiver, silent: HttpReceiver;
  let mail: MailReceiver;

  const tryEnxame = (line: string, node = 1): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, ...line.split(' ')], { env: cluster.dockerEnvironment(node) });
  async function enxame(line: string, node = 1): Promise<string> {
    const { code, stdout, stderr } = await tryEnxame(line, node);
    expect(code, stdout + stderr).to.equal(0);
    return stdout;
  }
  const create = (name: string, options: string[], script: string): Promise<string> =>
    cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--stop-grace-period=1ms',
      '--name',
      name,
      ...options,
      busyboxImage,
      'sh',
      '-c',
      script,
    ]);
  const typesOf = (key: string, receiver = hook): string[] =>
    receiver.notices().flatMap((each) => (each.key === key ? each.type : []));
  const arrival = (type: string, key: string, receiver = hook): Promise<unknown> =>
    eventually(`${type} ${key}`, 90_000, () => typesOf(key, receiver).includes(type));
  const recorded = (node: number, sentence: RegExp): Promise<unknown> =>
    eventually(`${sentence.source} on node ${node}`, 90_000, async () => {
      const { body } = await cluster.askManager<Partial<EventList>>(node, '/enxame/v1/events');
      return body.events?.some(({ message }) => sentence.test(message));
    });
  const beats = (): number => chat.requests.filter(({ path }) => path === '/heartbeat').length;

  before(async () => {
    await cluster.up();
    await cluster.allReachable(managers, 3, 90_000);
    writeFileSync(`${cluster.stateDir}/busybox.tar`, await busyboxArchive());
    for (const node of managers)
      await cluster.docker(['load', '-q', '-i', `${cluster.stateDir}/busybox.tar`], { node });
    const start = (): Promise<HttpReceiver> => HttpReceiver.start(cluster.addressOf(1));
    [hook, chat, dead, silent] = await Promise.all([start(), start(), start(), start()]);
    mail = await MailReceiver.start(cluster.addressOf(1));
  });
  after(async () => {
    await Promise.all([hook, chat, dead, silent, mail].map((each) => each?.close()));
    await cluster.end();
  });

  it('reaches every kind of destination, and signs webhooks', async () => {
    const added = await enxame(`alert add ops --webhook ${hook.url}private --after 0s --with-logs`);
    await enxame(`alert add mail --email ops@example.com --smtp ${mail.url} --after 0s`);
    for (const kind of ['slack', 'discord', 'teams', 'mattermost', 'ntfy', 'heartbeat'])
      await enxame(`alert add ${kind} --${kind} ${chat.url}${kind}`);
    await eventually('a heartbeat', 30_000, () => beats() > 0);
    expect(await enxame('alert test', 2))
      .to.contain('Delivery to teams was not tested')
      .and.contain('7 passed, 0 failed, 1 not tested.');
    for (const kind of ['slack', 'discord', 'teams', 'mattermost', 'ntfy'])
      expect(chat.requests.find(({ path }) => path.startsWith(`/${kind}`))?.body).to.contain(
        `Alerts reach ${kind}.`,
      );
    expect(mail.mails.map(({ subject }) => subject)).to.contain('Test: Alerts reach mail.');
    const { headers, body } = hook.requests[0]!;
    const signature = createHmac('sha256', Buffer.from(/whsec_(\S+)/.exec(added)![1]!, 'base64'))
      .update([headers['webhook-id'], headers['webhook-timestamp'], body].join('.'))
      .digest('base64');
    expect(headers['webhook-signature']).to.equal(`v1,${signature}`);
    expect(await enxame('alert ls'))
      .to.match(/^ops +webhook/m)
      .and.not.contain('private');
  });

  it('is not held up by a dead destination, shows it, and catches up', async () => {
    [dead.answer, silent.answer] = [503, 'never'];
    await enxame(`alert add dead --webhook ${dead.url} --after 0s`);
    await enxame(`alert add silent --webhook ${silent.url} --after 0s`);
    await create('stuck', ['--constraint', 'node.labels.gpu==yes'], 'sleep 1000');
    await create(
      'report',
      [
        '--label',
        'enxame.cron=@every 2s',
        '--restart-condition=none',
        '--constraint',
        'node.hostname==node-1',
      ],
      'exit 3',
    );
    await create(
      'web',
      ['--update-failure-action=rollback', '--update-monitor=1m'],
      '[ -z "$BAD" ] && sleep 1000; echo no such table; exit 4',
    );
    await cluster.allRunning('web', 1, 60_000);
    await cluster.docker(['service', 'update', '-d', '--no-resolve-image', '--env-add', 'BAD=1', 'web']);
    await arrival('problem', stuck);
    expect(await tryEnxame('alert test dead')).to.include({
      code: 1,
      stdout: 'Not delivered to dead: it answered with status 503\n',
    });
    expect((await tryEnxame('status', 2)).stdout).to.contain('Alerts cannot be delivered to dead');
    await arrival('problem', 'delivery/destination/dead');
    await enxame('alert rm silent');
    dead.answer = 200;
    await enxame('alert test dead');
    await arrival('problem', stuck, dead);
    await arrival('resolved', 'rollback/service/web');
    const [started] = hook.notices().filter(({ key }) => key === 'rollback/service/web');
    expect(started?.message).to.match(
      /its rollback has started: task web\.1 exited with code 4 on node-\d\.$/,
    );
    expect(started?.details).to.deep.equal(['Last log line: no such table']);
    await arrival('event', 'failed-run/service/report');
    await eventually('repeated failures', 60_000, async () =>
      /code 3\. \(\d+ times/.test(await enxame('events report')),
    );
    await cluster.docker(['service', 'rm', 'report', 'web']);
  });

  it("keeps the history and open alerts through a restart of all nodes, even without the leader's copy", async () => {
    for (const node of managers) await recorded(node, /stuck has 0\/1/);
    await allDelivered(cluster);
    const leader = await cluster.leader(managers);
    await cluster.down();
    rmSync(`${cluster.stateDir}/node-${leader}/events`, { recursive: true });
    const before = beats();
    await cluster.start();
    await cluster.allReachable(managers, 3, 90_000);
    await recorded(leader, /stuck has 0\/1/);
    expect(await enxame('events --since 12h report', leader))
      .to.match(
        /Service report was created by root\.\n[^]*A task of report on node-1 exited with code 3\. \(\d+ times since /,
      )
      .and.contain('Service report was removed by root.')
      .and.not.contain('stuck');
    await cluster.docker(['service', 'rm', 'stuck']);
    await arrival('resolved', stuck);
    await recorded(1, /^Resolved: Service stuck/);
    await allDelivered(cluster);
    const history = await enxame('events');
    expect(history).to.match(/Service report was removed[^]*Node node-\d became the leader\./);
    expect(history).to.contain('The update of web failed, and its rollback has started');
    expect(history.match(/Problem: Service stuck.*/g)?.join())
      .to.be.a('string')
      .and.not.contain('times');
    expect(typesOf(stuck)).to.deep.equal(['problem', 'resolved']);
    expect(mail.mails.flatMap(({ key, type }) => (key === stuck ? type : []))).to.deep.equal([
      'problem',
      'resolved',
    ]);
    expect([...typesOf('rollback/service/web'), ...typesOf('failed-run/service/report')]).to.deep.equal([
      'event',
      'resolved',
      'event',
    ]);
    expect(beats()).to.be.above(before);
  });
});
