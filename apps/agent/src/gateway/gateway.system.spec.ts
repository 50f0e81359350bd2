/** A node's whole gateway with the real HAProxy, on its own loopback address. */
import { eventually } from '#libs/concurrency/testing';
import { findHaproxy } from '#libs/configuration';
import { healthPath, type EndpointsItem } from '#libs/gateway';
import type { NodeId, TrafficReport } from '#libs/model';
import { expect } from 'chai';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { TrafficCounter } from '../traffic/traffic-counter.js';
import type { GatewayAssignment } from './assignment.js';
import { GatewayFolder } from './gateway-folder.js';
import { Gateway, type GatewayOptions } from './gateway.js';
import { Haproxy } from './haproxy.js';
import { endpointsOf, webId } from './testing/example-items.js';

describe("a node's gateway", function () {
  this.timeout(60_000);
  const unanswered: ServerResponse[] = [];
  const received: string[] = [];
  const task = createServer(({ url = '' }, response) => {
    received.push(url);
    if (url === '/slow') unanswered.push(response);
    else if (url === '/events') response.setHeader('content-type', 'text/event-stream').write('data: 1\n\n');
    else if (url === '/download') response.write('first ', () => unanswered.push(response));
    else response.writeHead(url === '/sick' ? 500 : 200).end();
  });
  let assignment: GatewayAssignment;
  let address: string;
  let runDir: string;
  let gateway: Gateway;
  let reports: TrafficReport[];

  const statusOf = async (path: string): Promise<number> =>
    (await fetch(`http://${address}${path}`, { method: 'HEAD' })).status;
  const total = (what: 'requests' | 'errors'): number =>
    reports
      .flatMap(({ services }) => Object.values(services[webId]?.revisions ?? {}))
      .reduce((sum, each) => sum + each[what], 0);
  const waitsAtShutdown = (): Promise<boolean> =>
    Promise.race([gateway.announceShutdown().then(() => false), nextTurn(true)]);

  function startGateway(): void {
    const shared = { nowMs: () => performance.now(), log: () => undefined };
    const node = {
      config: { stateDir: runDir, gatewayAddresses: [address], network: { linkLocalGateway: '127.0.0.1' } },
      network: {
        portHolders: () => [],
        updateFirewall: async () => undefined,
        watchWithdrawn: () => () => undefined,
      },
      faults: { within: (_: unknown, run: () => void) => run(), adopt: () => undefined },
    } as unknown as Pick<GatewayOptions, 'config' | 'network' | 'faults'>;
    const traffic = new TrafficCounter({ ...shared, publish: (report) => reports.push(report) });
    gateway = new Gateway({
      hungHelpers: { note: () => undefined },
      ...shared,
      ...node,
      traffic,
      folder: new GatewayFolder(runDir),
    });
    gateway.start();
  }

  before(() => once(task.listen(0, '127.0.0.1'), 'listening'));
  after(() => task.close());
  beforeEach(async () => {
    address = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.1`;
    runDir = mkdtempSync(join(tmpdir(), 'enxame-gateway-'));
    reports = [];
    startGateway();
    assignment = {
      settings: {
        kind: 'gateway/settings',
        id: 'settings',
        trustedPeers: [],
        expectsProxyProtocol: false,
        writesAccessLog: false,
      },
      routes: [
        {
          kind: 'gateway/routes',
          id: webId,
          name: 'web',
          routes: [
            {
              name: 'web@enxame',
              rules: [{ text: '*', match: { kind: 'all', of: [] }, priority: 1 }],
              schemes: ['http'],
              certificateNames: [],
              middlewares: [],
              target: { serviceId: webId, protocol: 'http' },
            },
          ],
        },
      ],
      endpoints: [endpointsOf(['a'], (task.address() as AddressInfo).port)],
      certificates: [],
      challenges: [],
      publishers: [],
    };
    await gateway.apply(assignment);
    expect(gateway.status).to.deep.equal({ ports: [80] });
  });
  afterEach(async () => {
    await gateway.apply(undefined);
    await gateway.stop();
    rmSync(runDir, { recursive: true });
  });

  it('records its ports for the next agent before it starts HAProxy', async () => {
    await gateway.apply(undefined);
    const applied = gateway.apply(assignment);
    while (new GatewayFolder(runDir).read('master.pid') === undefined) await nextTurn();
    expect(new GatewayFolder(runDir).listeners).to.deep.equal([{ address, port: 80 }]);
    await applied;
  });

  it('reports exactly the requests and errors that it served', async () => {
    for (let round = 0; round < 10; round++)
      await Promise.all([...Array(19).fill('/'), '/sick', healthPath].map(statusOf));
    await eventually('the reports', 20_000, () => total('requests') >= 200);
    expect([total('requests'), total('errors')]).to.deep.equal([200, 10]);
  });

  it('with our patches, counts the first request after a restart of the agent', async () => {
    await statusOf('/');
    await eventually('the first report', 20_000, () => total('requests') === 1);
    await gateway.stop();
    startGateway();
    await gateway.apply(assignment);
    for (const path of ['/', '/sick']) await statusOf(path);
    await eventually('the last request', 20_000, () => total('errors') === 1);
    expect(total('requests')).to.equal(3);
  });

  it('with our patches, counts the requests that are in flight during reloads, and lets the old workers exit', async () => {
    const slow = ['/slow', '/slow'].map(async (path) =>
      (await fetch(`http://${address}${path}`, { headers: { connection: 'close' } })).text(),
    );
    await eventually('the slow requests', 20_000, () => unanswered.length === 2);
    unanswered[0]!.write('begun');
    let [sent, isReloading] = [slow.length, true];
    const clients = Array.from({ length: 4 }, async () => {
      do {
        expect(await statusOf('/')).to.equal(200);
        sent++;
      } while (isReloading);
    });
    for (const peer of ['192.0.2.1', '192.0.2.2'])
      await gateway.apply({ ...assignment, settings: { ...assignment.settings, trustedPeers: [peer] } });
    isReloading = false;
    unanswered[0]!.end();
    unanswered[1]!.writeHead(500).end();
    await Promise.all([...slow, ...clients]);
    const haproxy = new Haproxy(new GatewayFolder(runDir), findHaproxy());
    await eventually(
      'the old workers to exit',
      20_000,
      async () => (await haproxy.workers()).old.length === 0,
    );
    await eventually('the reports', 20_000, () => total('requests') >= sent);
    expect([total('requests'), total('errors')]).to.deep.equal([sent, 1]);
  });

  describe('while the only task is replaced', () => {
    const announce = () =>
      gateway.apply({
        ...assignment,
        endpoints: [{ ...endpointsOf([]), isBeingReplaced: true, oldTaskGraceMs: 1_000 }],
      });
    const post = async (): Promise<string> => {
      const response = await fetch(`http://${address}/`, { method: 'POST', body: 'x'.repeat(100_000) });
      return `${response.status} ${await response.text()}`;
    };
    const workers = () => new Haproxy(new GatewayFolder(runDir), findHaproxy()).workers();

    it('holds requests until the next task listens, without a reload', async () => {
      const next = createServer((request, response) =>
        request.resume().on('end', () => response.end('next')),
      );
      await once(next.listen(0, '127.0.0.1'), 'listening');
      const { port } = next.address() as AddressInfo;
      await once(next.close(), 'close');
      const before = await workers();
      await announce();
      const early = post();
      await gateway.apply({ ...assignment, endpoints: [endpointsOf(['new'], port)] });
      const late = post();
      // HAProxy by itself would have given up on a closed port by now.
      expect(await Promise.race([early, late, sleep(2_500, 'held')])).to.equal('held');
      try {
        next.listen(port, '127.0.0.1');
        expect(await Promise.all([early, late])).to.deep.equal(['200 next', '200 next']);
        expect(await workers()).to.deep.equal(before);
        expect(
          reports.filter(({ services }) => services[webId]?.held),
          'for the autoscaler',
        ).to.deep.equal([]);
      } finally {
        next.close().closeAllConnections();
      }
    });

    it('fails no request, however often it happens', async () => {
      const { port } = task.address() as AddressInfo;
      const statuses = new Set<number>();
      let [isReplacing, answered] = [true, 0];
      const clients = Array.from({ length: 8 }, async () => {
        for (; isReplacing; answered++) statuses.add(await statusOf('/'));
      });
      for (let round = 0; round < 20; round++) {
        await announce();
        await gateway.apply({ ...assignment, endpoints: [endpointsOf([`new${round}`], port)] });
        const enough = answered + 30;
        await eventually('answers', 20_000, () => answered > enough);
      }
      isReplacing = false;
      await Promise.all(clients);
      expect([...statuses]).to.deep.equal([200]);
    });

    const serveNext = () =>
      gateway.apply({
        ...assignment,
        endpoints: [endpointsOf(['new'], (task.address() as AddressInfo).port)],
      });
    const untilHeld = (count: number) =>
      eventually(`${count} held requests`, 20_000, async () => {
        const sessions = await new Haproxy(new GatewayFolder(runDir), findHaproxy()).send(['show sess']);
        return sessions.filter((line) => line.includes(' fe=http be=<NONE> ')).length === count;
      });

    it('drops a held request whose client has left', async () => {
      await announce();
      const leaving = connect(80, address);
      leaving.write('POST /left HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\nx');
      const stayed = post();
      await untilHeld(2);
      const answer = text(leaving.end());
      await once(leaving, 'finish');
      await serveNext();
      expect([await stayed, (await answer).slice(0, 12)]).to.deep.equal(['200 ', 'HTTP/1.1 499']);
      expect(received).not.to.include('/left');
    });

    it('closes an event stream, and lets a download finish', async () => {
      const download = await fetch(`http://${address}/download`);
      const events = await fetch(`http://${address}/events`);
      await announce();
      expect(await events.text().catch(() => 'closed')).to.equal('closed');
      expect(gateway.busyTaskIds).to.deep.equal(['a']);
      unanswered.pop()!.end('last');
      expect(await download.text()).to.equal('first last');
      await eventually('the task to be free', 20_000, () => gateway.busyTaskIds.length === 0);
    });

    it('keeps holding requests while the agent restarts', async () => {
      await announce();
      const early = post();
      await untilHeld(1);
      await gateway.stop();
      const late = post();
      await untilHeld(2);
      startGateway();
      await serveNext();
      expect(await Promise.all([early, late])).to.deep.equal(['200 ', '200 ']);
    });

    it('answers 503 as soon as no task is expected', async () => {
      await announce();
      const held = post();
      expect(await Promise.race([held, sleep(200, 'held')])).to.equal('held');
      await gateway.apply({ ...assignment, endpoints: [endpointsOf([])] });
      expect([await held, await post()]).to.deep.equal(Array(2).fill('503 no available server\n'));
    });
  });

  it('prefers the tasks on its own node if the service asks for that, and falls back to all others', async () => {
    const servers = ['here', 'far1', 'far2'].map((name) => ({
      name,
      server: createServer((_, response) => response.end(name)),
    }));
    await Promise.all(servers.map(({ server }) => once(server.listen(0, '127.0.0.1'), 'listening')));
    const endpoints = servers.map(({ name, server }) => ({
      ...endpointsOf([name], (server.address() as AddressInfo).port).endpoints[0]!,
      nodeId: name as NodeId,
    }));
    const answersWith = async (item: Partial<EndpointsItem>): Promise<string[]> => {
      await gateway.apply({
        ...assignment,
        nodeId: 'here' as NodeId,
        endpoints: [{ ...endpointsOf([]), endpoints, ...item }],
      });
      const answers = new Set<string>();
      for (let count = 0; count < 9; count++) answers.add(await (await fetch(`http://${address}/`)).text());
      return [...answers].sort();
    };
    try {
      expect(await answersWith({ prefersLocal: true })).to.deep.equal(['here']);
      expect(await answersWith({ prefersLocal: true, endpoints: endpoints.slice(1) })).to.deep.equal([
        'far1',
        'far2',
      ]);
      expect(await answersWith({ prefersLocal: true })).to.deep.equal(['here']);
      expect(await answersWith({})).to.deep.equal(['far1', 'far2', 'here']);
    } finally {
      for (const { server } of servers) server.close().closeAllConnections();
    }
  });

  it('fails the health path at a shutdown, and keeps serving while the load balancer notices', async () => {
    expect([await statusOf(healthPath), await statusOf('/')]).to.deep.equal([200, 200]);
    await eventually('the log to be read', 20_000, () => total('requests') === 1);
    expect(await waitsAtShutdown()).to.equal(true);
    await eventually('a failing health path', 20_000, async () => (await statusOf(healthPath)) === 503);
    expect(await statusOf('/')).to.equal(200);
  });

  it('does not delay a shutdown without a load balancer', async () => {
    expect(await waitsAtShutdown()).to.equal(false);
  });
});
