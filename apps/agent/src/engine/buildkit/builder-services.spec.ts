/** BuildKit's control API on a real HTTP/2 connection, with the same process-level error handlers as the agent. */
import { LastResort } from '#libs/faults/testing';
import { describeError, EnxameError } from '#libs/model';
import { buildkit, ConnectionCalls } from '#libs/rpc';
import { expect } from 'chai';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import type { BuildDependencies } from '../build/dependencies.js';
import { createBuilderServices, type BuilderServices } from './builder-services.js';
import { ClientBuilds } from './client-builds.js';
import { ClientSessions } from './client-sessions.js';

const { ControlService, DiskUsageRequest, SolveRequest } = buildkit.control;

describe("BuildKit's control API", function () {
  this.timeout(20_000);
  let last: LastResort;
  let server: Server;
  let services: BuilderServices;
  let client: ConnectionCalls;
  let listCaches: () => Promise<never[]>;

  beforeEach(async () => {
    last = new LastResort();
    last.begin();
    const deps = {
      faults: last.faults,
      caches: { list: () => listCaches(), disk: async () => ({}) },
      cluster: { neededImages: async () => new Set() },
      images: { list: () => [], work: () => ({ end: async () => undefined }) },
      nowMs: () => 0,
    } as unknown as BuildDependencies;
    const sessions = new ClientSessions();
    services = createBuilderServices(new ClientBuilds(deps, sessions), sessions, deps);
    server = createServer((socket) => services.serve(socket)).listen(0, '127.0.0.1');
    await once(server, 'listening');
    client = new ConnectionCalls(connect((server.address() as AddressInfo).port, '127.0.0.1'));
  });
  afterEach(() => {
    client.close();
    services.close();
    server.close();
    last.end();
  });

  const usage = (): Promise<string> =>
    client
      .unary(ControlService.diskUsage, DiskUsageRequest.fromPartial({}))
      .then(() => 'answered', describeError);

  const bugs: Record<string, () => void> = {
    'a timer': () =>
      void setTimeout(() => {
        throw new Error('a bug');
      }),
    'a promise that nobody awaits': () => void Promise.reject(new Error('a bug')),
  };
  for (const [where, bug] of Object.entries(bugs)) {
    it(`fails one call for an error in ${where}, and answers the next`, async () => {
      listCaches = () => new Promise(bug);
      expect(await usage()).to.include('internal error');
      listCaches = async () => [];
      expect(await usage()).to.equal('answered');
      expect([last.ended, last.fatal]).to.deep.equal([['build: a bug'], []]);
    });
  }

  it('sends error messages of any length and with any characters', async () => {
    for (const text of ['\ud83d', '\0\r\n%', '語'.repeat(100_000), `a${'😀'.repeat(5000)}`]) {
      listCaches = () => Promise.reject(new EnxameError('invalid-argument', `first ${text}`));
      expect(await usage()).to.match(/^first /);
    }
    expect([last.ended, last.fatal]).to.deep.equal([[], []]);
  });

  it('solves an empty graph at once', async () => {
    const request = SolveRequest.fromPartial({ ref: 'empty', definition: Buffer.alloc(0) });
    expect(await client.unary(ControlService.solve, request)).to.deep.equal({ exporterResponse: {} });
  });
});
