/**
 * One large request must not block the others: the time for a request with thousands of items must grow linearly, not
 * quadratically.
 */
import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { TestCluster } from '../harness/cluster.js';

interface Large {
  /** The body of `POST /containers/create`, without the image and command. */
  body: object;
  starts: boolean;
}

const many = <Value>(count: number, item: (index: number) => [string, Value]): Record<string, Value> =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => item(index)));
const ports = (protocol: string, first: number, count: number): object =>
  many(count, (i) => [`${first + i}/${protocol}`, [{ HostPort: String(first + i) }]]);

/** Each request must take seconds of CPU time. With quadratic code, each took or would take minutes. */
const requests: Record<string, Large> = {
  'every TCP port': {
    body: {
      ExposedPorts: many(65_535, (i) => [`${i + 1}/tcp`, {}]),
      HostConfig: { PortBindings: ports('tcp', 1, 65_535) },
    },
    starts: false,
  },
  'the UDP ports of a TURN server': {
    body: { HostConfig: { PortBindings: ports('udp', 49_152, 16_383) } },
    starts: true,
  },
  'ports of any number': {
    body: { HostConfig: { PortBindings: many(5_000, (i) => [`${i + 1}/tcp`, [{ HostPort: '' }]]) } },
    starts: true,
  },
  'labels, variables and hosts': {
    body: {
      Labels: many(50_000, (i) => [`label-${i}`, 'x']),
      Env: Object.keys(many(10_000, (i) => [`V${i}=x`, ''])),
      HostConfig: { ExtraHosts: Object.keys(many(10_000, (i) => [`host-${i}:10.0.0.1`, ''])) },
    },
    starts: true,
  },
  mounts: {
    body: { HostConfig: { Tmpfs: many(2_000, (i) => [`/mounted/${i}`, '']) } },
    starts: true,
  },
};
const cpuSecondsMax = 20;
const ticksPerSecond = 100;

describe('requests with thousands of items', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-large', 1);
  // The first node shares this machine's network, where any process may hold a port.
  const worker = 2;
  before(async () => {
    await cluster.up();
    await loadBusybox(cluster, worker);
  });
  after(() => cluster.end());

  /** The agent's user and system CPU time: columns 14 and 15 of its stat file. Column 2 may contain spaces. */
  const cpuSeconds = (node: number): number => {
    const columns = readFileSync(`/proc/${cluster.agentPid(node)}/stat`, 'utf8')
      .replace(/^.*\) /, '')
      .split(' ');
    return (Number(columns[11]) + Number(columns[12])) / ticksPerSecond;
  };

  async function expectStatus(status: number, method: string, path: string, body?: object): Promise<void> {
    const answer = await cluster.ask<{ message?: string } | undefined>(worker, method, path, {
      body,
      waitMs: 120_000,
    });
    expect(answer.status, `${method} ${path}: ${answer.body?.message ?? 'no message'}`).to.equal(status);
  }

  for (const [what, { body, starts }] of Object.entries(requests)) {
    it(`take only seconds of CPU time: ${what}`, async () => {
      const before = cpuSeconds(worker);
      const program = { Image: busyboxImage, Cmd: ['sleep', '999'] };
      await expectStatus(201, 'POST', '/containers/create?name=large', { ...program, ...body });
      try {
        if (starts) await expectStatus(204, 'POST', '/containers/large/start');
        await expectStatus(200, 'GET', '/containers/large/json');
        await expectStatus(200, 'GET', '/containers/json?all=1');
      } finally {
        await expectStatus(204, 'DELETE', '/containers/large?force=1');
      }
      expect(cpuSeconds(worker) - before).to.be.lessThan(cpuSecondsMax);
    });
  }

  it('take only seconds of CPU time: a service with labels and ports', async () => {
    const service = {
      Name: 'large',
      Labels: many(20_000, (i) => [`label-${i}`, 'x']),
      TaskTemplate: { ContainerSpec: { Image: busyboxImage, Args: ['sleep', '999'] } },
      EndpointSpec: {
        Ports: Array.from({ length: 5_000 }, (_, i) => ({ TargetPort: i + 1, PublishedPort: i + 10_000 })),
      },
    };
    const before = cpuSeconds(1);
    expect((await cluster.ask(1, 'POST', '/services/create', { body: service })).status).to.equal(201);
    expect((await cluster.ask(1, 'GET', '/services/large')).status).to.equal(200);
    expect((await cluster.ask(1, 'DELETE', '/services/large')).status).to.equal(200);
    expect(cpuSeconds(1) - before).to.be.lessThan(cpuSecondsMax);
  });
});
