import type { Problem } from '#libs/status';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { SMTPServer } from 'smtp-server';
import type { ApiDependencies } from '../../api/edge/providers.js';
import { TokenApi } from '../../access/tokens/testing/token-api.js';
import { destinations, openAlerts, queuedMessages } from './alert-tables.js';
import type { AlertSender } from './alert-sender.js';
import { deliver } from './deliver.js';
import { DeliveryLoop } from './delivery-loop.js';
import type { Notice } from './notice.js';
import { QuorumAlarm } from './quorum-alarm.js';
import { quorumAlertsPath } from './quorum-peers.js';
import { MemoryStore, openTestApi, smallCluster } from '../../api/testing/test-api.js';

const notice: Notice = {
  id: '1',
  type: 'problem',
  key: 'k',
  message: 'Down.',
  details: ['hunter2'],
  commands: [],
  sinceMs: 0,
  atMs: 0,
};
const lost: Problem = {
  ...notice,
  key: 'quorum',
  check: 'quorum',
  object: { type: 'cluster', name: 'cluster' },
};
const origin = { cluster: 'c', manager: 'node-1', nowMs: 0 };
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('alerts', function () {
  this.timeout(30_000);
  const busy = createServer((_request, response) =>
    response.writeHead(429, { 'retry-after': '90' }).end('slow down'),
  );
  let api: TokenApi;
  let url: string;
  before(async () => {
    await once(busy.listen(0, '127.0.0.1'), 'listening');
    url = `http://127.0.0.1:${(busy.address() as AddressInfo).port}/hunter2`;
    api = await new TokenApi().start();
    expect(
      (await api.local.call('POST', '/enxame/v1/alerts/destinations', { name: 'ops', kind: 'webhook', url }))
        .status,
    ).to.equal(201);
  });
  after(async () => {
    busy.close();
    await api.close();
  });

  it("never show secrets or log lines, and show a stack's token only its own alerts", async () => {
    const alert = (service: string, stack?: string) =>
      openAlerts.put({ id: service, subject: { ...notice, service, stack }, sinceMs: 0, sentAtMs: {} });
    await api.local.store.propose([
      alert('shop_web', 'shop'),
      alert('blog_web', 'blog'),
      alert('shop_other'),
    ]);
    const list = async (...token: Parameters<TokenApi['token']>): Promise<string> =>
      (await api.call(await api.token(...token), 'GET /enxame/v1/alerts')).text;
    expect(await list('admin'))
      .to.contain('127.0.0.1')
      .and.not.match(/hunter2|whsec/);
    expect(await list('viewer'))
      .to.contain('blog_web')
      .and.not.match(/hunter2|127\.0/);
    expect(await list('deployer', { stacks: ['shop'] }))
      .to.contain('shop_web')
      .and.not.match(/blog|ops|other/);
  });

  it('can be muted for an existing object, until the mute is ended', async () => {
    const statuses: number[] = [];
    for (const [target, seconds] of [
      ['nope', 60],
      ['node-2', 0],
      ['node-2', 60],
      ['ops', 60],
      ['ops', 0],
    ])
      statuses.push((await api.local.call('POST', '/enxame/v1/alerts/mute', { target, seconds })).status);
    expect(statuses).to.deep.equal([404, 404, 200, 200, 200]);
    const { mutes } = (await api.local.call('GET', '/enxame/v1/alerts')).body as {
      mutes: { target: string }[];
    };
    expect(mutes.map(({ target }) => target)).to.deep.equal(['node-2']);
  });

  it('read Retry-After', async () => {
    expect(await deliver({ kind: 'slack', url }, notice, origin)).to.deep.equal({
      reason: 'it answered with status 429',
      detail: 'slow down',
      retryAfterMs: 90_000,
      isRejected: false,
    });
  });

  for (const [disabledCommands, reason] of [
    [['STARTTLS'], 'the connection cannot be encrypted'],
    [[], 'its TLS certificate is not trusted'],
  ] as const)
    it(`send mail but no password if ${reason}`, async () => {
      let logins = 0;
      const server = new SMTPServer({
        disabledCommands: [...disabledCommands],
        allowInsecureAuth: true,
        authOptional: true,
        disableReverseLookup: true,
        onAuth: (_auth, _session, done) => done(null, { user: String(++logins) }),
      }).on('error', () => undefined);
      const listener = server.listen(0, '127.0.0.1');
      await once(listener, 'listening');
      const sendAs = (login: string) =>
        deliver(
          {
            kind: 'email',
            url: `smtp://${login}127.0.0.1:${(listener.address() as AddressInfo).port}`,
            mail: { from: 'a@example.com', to: 'b@example.com' },
          },
          notice,
          origin,
        );
      const outcomes = [await sendAs(''), (await sendAs('me:pw@'))?.reason, logins];
      server.close(() => undefined);
      expect(outcomes).to.deep.equal([undefined, reason, 0]);
    });

  describe('with a clock that jumps', () => {
    let nowMs: number, hasQuorum: boolean, sent: string[], deps: ApiDependencies;
    const sender: Pick<AlertSender, 'send' | 'outcomeChanges'> = {
      async send(_destination, message) {
        sent.push(message ? `${message.type} ${message.key}` : 'beat');
        return message?.key === 'invalid' ? { reason: '400', detail: '', isRejected: true } : undefined;
      },
      outcomeChanges: () => [],
    };
    const alarmParts = ({ store, config, clock, leadership, history, log }: ApiDependencies) =>
      [store, config, clock, leadership, history, log] as const;
    const add = (kind: 'webhook' | 'heartbeat') =>
      deps.store.propose([
        destinations.put({ id: 'd', name: 'd', kind, url, afterMs: 60_000, handledIndex: 0 }),
      ]);
    async function deliverFor(minutes: number, setBackMs = 0): Promise<void> {
      const { store, clock, leadership, history, log } = deps;
      const loop = new DeliveryLoop(store, store, clock, leadership, history, log, sender as AlertSender);
      loop.start();
      for (let minute = 0; minute < minutes; minute++, nowMs += 60_000) {
        if (minute === 1) nowMs -= setBackMs;
        loop.reconciler.kick('time passed');
        do await turn();
        while (loop.reconciler.report().state !== 'idle');
      }
      await loop.stop();
    }
    beforeEach(() => {
      [nowMs, hasQuorum, sent] = [Date.now(), true, []];
      const store = new MemoryStore();
      const leadership = {
        leaderId: () => (hasQuorum ? 'r1' : undefined),
        current: () => (hasQuorum ? Promise.resolve() : Promise.reject(new Error('no leader'))),
      };
      const parts = {
        store,
        leaderStore: store,
        leadership,
        config: { nodeName: 'node-1' },
        history: api.local.history,
        clock: { nowMs: () => nowMs },
        log: () => undefined,
      };
      deps = parts as unknown as ApiDependencies;
    });

    it('send a heartbeat every minute, and none without a quorum', async () => {
      await add('heartbeat');
      await deliverFor(3);
      hasQuorum = false;
      await deliverFor(3);
      expect(sent).to.deep.equal(['beat', 'beat', 'beat']);
    });

    it('go on after the clock was set back', async () => {
      await add('heartbeat');
      await deliverFor(4, 3_600_000);
      expect(sent).to.deep.equal(['beat', 'beat', 'beat']);
    });

    it('drop a rejected message, and continue with the next', async () => {
      await add('webhook');
      await deps.store.propose(
        ['invalid', 'next'].map((key) => queuedMessages.put({ id: `d/${key}`, notice: { ...notice, key } })),
      );
      await deliverFor(10);
      expect(sent).to.deep.equal([...Array<string>(5).fill('problem invalid'), 'problem next']);
      expect(JSON.stringify((await api.local.history.read({}).next()).value)).to.contain(
        'An alert was dropped',
      );
    });

    it('report a lost quorum and its end once, even if the manager keeps restarting', async () => {
      await add('webhook');
      const steps: string[] = [];
      for (hasQuorum of [false, false, false, false, true, true]) {
        const alarm = new QuorumAlarm(
          ...alarmParts(deps),
          { withoutLeader: async () => [lost] },
          sender,
          {
            announce: () => undefined,
          },
          { ask: async () => [] },
        );
        await alarm.onModuleInit();
        await alarm.check().then(turn);
        await alarm.onModuleDestroy();
        steps.push(sent.splice(0).join());
        nowMs += 40_000;
      }
      expect(steps).to.deep.equal(['', '', 'problem quorum', '', 'resolved quorum', '']);
      expect(JSON.stringify((await deps.history.read({}).next()).value)).to.contain(
        `This is the view of ${deps.config.nodeName}, which may be cut off`,
      );
    });

    const outages: [string, { cannotSend?: string; leaves?: string; isSplit?: true }, string][] = [
      ['reach each other', {}, 'a problem, a reminder, a resolved'],
      ['lose the first', { leaves: 'a' }, 'a problem, b reminder, b resolved'],
      ['cannot all reach the destination', { cannotSend: 'a' }, 'b problem, b reminder, b resolved'],
      [
        'are split until it is back',
        { isSplit: true },
        'b problem, a problem, b reminder, a reminder, a resolved',
      ],
    ];
    for (const [what, { cannotSend, leaves = '', isSplit }, expected] of outages)
      it(`report a lost quorum from two managers that ${what}`, async () => {
        await add('webhook');
        const alarms = new Map<string, QuorumAlarm>();
        for (const name of ['b', 'a']) {
          const files = { directory: join(api.local.history.files.directory, '..', what, name) };
          const send: AlertSender['send'] = async (_destination, message) =>
            name === cannotSend
              ? { reason: 'refused', detail: '' }
              : void sent.push(`${name} ${message?.type}`);
          const ask = async () =>
            [...alarms]
              .filter(([other]) => other !== name && (hasQuorum || !isSplit))
              .map(([other, alarm]) => ({ ...alarm.report(), isAhead: other < name }));
          const own = { ...deps, history: { files, add: () => undefined } as never };
          alarms.set(
            name,
            new QuorumAlarm(
              ...alarmParts(own),
              { withoutLeader: async () => [lost] },
              { send },
              { announce: () => undefined },
              { ask },
            ),
          );
        }
        async function checkForFiveMinutes(): Promise<void> {
          for (let step = 0; step < 30; step++, nowMs += 10_000)
            for (const alarm of alarms.values()) await alarm.check().then(turn);
        }
        hasQuorum = false;
        await checkForFiveMinutes();
        alarms.delete(leaves);
        nowMs += 86_400_000 - 300_000;
        await checkForFiveMinutes();
        hasQuorum = true;
        await checkForFiveMinutes();
        expect(sent.join(', ')).to.equal(expected);
        for (const alarm of alarms.values()) expect(alarm.report().isReporting).to.equal(false);
      });

    it('tell another manager, before the first check, that this one reports the lost quorum', async () => {
      hasQuorum = false;
      const alone = await openTestApi(await smallCluster(), undefined, { leadership: deps.leadership });
      const { body } = await alone.call('GET', quorumAlertsPath).finally(() => alone.close());
      expect(body).to.deep.equal({ isReporting: true, sent: [] });
    });
  });
});
