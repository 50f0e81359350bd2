/** The whole gateway of a node with the real HAProxy, on a loopback address of its own. */
import { eventually } from '#libs/concurrency/testing';
import { healthPath } from '#libs/gateway';
import type { TrafficReport } from '#libs/model';
import { expect } from 'chai';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { TrafficCounter } from '../traffic/traffic-counter.js';
import { GatewayFolder } from './gateway-folder.js';
import { Gateway, type GatewayOptions } from './gateway.js';
import { endpointsOf, webId } from './testing/example-items.js';

describe("a node's gateway", function () {
  this.timeout(60_000);
  const task = createServer(({ url }, response) => response.writeHead(url === '/sick' ? 500 : 200).end());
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

  before(() => once(task.listen(0, '127.0.0.1'), 'listening'));
  after(() => task.close());
  beforeEach(async () => {
    address = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.1`;
    runDir = mkdtempSync(join(tmpdir(), 'enxame-gateway-'));
    reports = [];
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
    gateway = new Gateway({ ...shared, ...node, traffic, folder: new GatewayFolder(runDir) });
    gateway.start();
    await gateway.apply({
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
    });
    expect(gateway.status).to.deep.equal({ ports: [80] });
  });
  afterEach(async () => {
    await gateway.apply(undefined);
    await gateway.stop();
    rmSync(runDir, { recursive: true });
  });

  it('reports exactly the requests and errors that it served', async () => {
    for (let round = 0; round < 10; round++)
      await Promise.all([...Array(19).fill('/'), '/sick', healthPath].map(statusOf));
    await eventually('the reports', 20_000, () => total('requests') >= 200);
    expect([total('requests'), total('errors')]).to.deep.equal([200, 10]);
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
