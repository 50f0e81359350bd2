import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterHealth, type ClusterHealth, type NodeId } from '#libs/model';
import { findingsOf } from '#libs/status';
import { expect } from 'chai';
import { readFacts } from './read-facts.js';

const healthOf = (faults: number): ClusterHealth => ({
  rootEndsAtMs: 0,
  encryption: 'off',
  nodes: ['m1', 'm2'].map((hostname) => ({
    id: hostname as NodeId,
    hostname,
    address: '10.0.1.11',
    overlayAddress: '10.0.1.11',
    hasWireGuard: true,
    isManager: true,
    health: {
      nowMs: 0,
      clockAheadMs: 0,
      disk: { path: '/', bytes: 1, freeBytes: 1 },
      links: {
        tried: 1,
        untested: [],
        faults: [
          { to: 'm2' as NodeId, hostname: 'm2', port: '2378/tcp', how: 'silent' as const },
          { to: 'm1' as NodeId, hostname: 'm1', port: '2378/tcp', how: 'silent' as const },
        ].slice(0, faults),
      },
    },
  })),
});

const node = (ID: string) => ({
  ID,
  Spec: { Availability: 'active' },
  Description: { Hostname: ID, Engine: { EngineVersion: '28.2.2+enxame.0.2.0' } },
  Status: { State: 'ready', Addr: '10.0.1.11' },
});

describe('facts of a cluster', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxtest-facts-'));
  const socket = join(folder, 'api.sock');
  let server: Server;
  const answers: Record<string, unknown> = {
    '/version': { Components: [{ Name: 'enxame', Version: '0.2.0' }] },
    '/info': {
      Name: 'm1',
      SystemTime: new Date().toISOString(),
      Swarm: { ControlAvailable: true, Error: '' },
    },
    '/nodes': [node('m1'), node('m2')],
    '/services?status=true': [],
    '/enxame/v1/volume-locations': { locations: [] },
    '/enxame/v1/volume-homes': { homes: [] },
    '/enxame/v1/routes?failing=true': { items: [], problems: [] },
    '/enxame/v1/stats?of=nodes&limit=1': {},
    '/enxame/v1/status/observations': { findings: [] },
  };

  before(async () => {
    server = createServer((request, response) => {
      const path = (request.url ?? '').replace(/^\/v[\d.]+/, '');
      if (answers[path] instanceof Error) response.statusCode = 500;
      if (answers[path] === undefined) response.statusCode = 404;
      response.end(JSON.stringify(answers[path] ?? {}));
    }).listen(socket);
    await once(server, 'listening');
  });
  after(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });

  it('are only those of the node on a manager that was removed', async () => {
    const info = answers['/info'] as object;
    const error = 'the cluster refuses this node (it is not part of this cluster)';
    answers['/info'] = { ...info, Swarm: { ControlAvailable: true, Error: error } };
    answers[clusterHealth] = healthOf(0);
    const facts = await readFacts({ host: `unix://${socket}` }).finally(() => (answers['/info'] = info));
    expect(facts).to.include({ kind: 'node', error });
  });

  it('have the IDs of nodes that share a name, for the suggested commands', async () => {
    const nodes = answers['/nodes'];
    answers[clusterHealth] = healthOf(0);
    answers['/nodes'] = [node('m1'), { ...node('m1'), ID: 'former', Status: { State: 'down' } }];
    const findings = findingsOf(await readFacts({ host: `unix://${socket}` }));
    answers['/nodes'] = nodes;
    expect(findings.flatMap(({ commands }) => commands).join()).to.contain('docker node rm --force former ');
  });

  for (const [path, what] of [
    ['/services?status=true', 'services'],
    ['/enxame/v1/volume-locations', 'locations of volumes'],
    ['/enxame/v1/volume-homes', 'homes of volumes'],
    ['/enxame/v1/routes?failing=true', 'routes'],
    ['/enxame/v1/status/observations', 'failing requests and crashes'],
  ] as const)
    it(`show a problem if the ${what} cannot be listed`, async () => {
      const answer = answers[path];
      answers[clusterHealth] = healthOf(0);
      answers[path] = new Error('broken');
      const findings = findingsOf(await readFacts({ host: `unix://${socket}` }));
      answers[path] = answer;
      expect(findings.find(({ check }) => check === 'unread')).to.include({
        kind: 'wrong',
        what: `The manager failed to list the ${what}, so they were not checked.`,
      });
    });

  it('omit a blocked path that has opened since it was last tested', async () => {
    answers[clusterHealth] = healthOf(1);
    answers[`${clusterHealth}?check=1`] = healthOf(0);
    expect(await readFacts({ host: `unix://${socket}` })).to.deep.include({ kind: 'cluster', blocked: [] });
    answers[`${clusterHealth}?check=1`] = healthOf(1);
    const facts = await readFacts({ host: `unix://${socket}` });
    expect(facts.kind === 'cluster' && facts.blocked[0]?.port).to.equal('2378/tcp');
  });
});
