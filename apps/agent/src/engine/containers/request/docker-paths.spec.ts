import { expect } from 'chai';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { placeOf } from './docker-paths.js';

describe("mapping of Docker's paths to this node's", () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'enxame-places-'));
  const api = { socket: '/run/x.sock', socketOfContainers: '/run/x/api/docker.sock' };
  before(() => mkdirSync(join(stateDir, 'volumes/v/_data'), { recursive: true }));
  after(() => rmSync(stateDir, { recursive: true }));

  const socket = { source: api.socketOfContainers, isRemade: true };
  const table: [path: string, expected: object][] = [
    ['/var/run/docker.sock', { ...socket, shown: '/var/run/docker.sock' }],
    ['/run/docker.sock', { ...socket, shown: '/run/docker.sock' }],
    ['/run/x.sock', { ...socket, shown: '/run/x.sock' }],
    ['/var/lib/docker', { source: stateDir, shown: '/var/lib/docker' }],
    ['/var/lib/docker/volumes', { source: join(stateDir, 'volumes'), shown: '/var/lib/docker/volumes' }],
    ['/var/lib/docker/swarm', { source: '/var/lib/docker/swarm' }],
    ['/var/lib/docker-compose', { source: '/var/lib/docker-compose' }],
    [
      '/var/lib/docker/volumes/v/_data/new',
      { source: join(stateDir, 'volumes/v/_data/new'), shown: '/var/lib/docker/volumes/v/_data/new' },
    ],
    ['/srv', { source: '/srv' }],
  ];
  for (const [path, expected] of table) {
    it(`maps ${path}`, () => expect(placeOf(path, { stateDir, api })).to.deep.equal(expected));
  }
});
