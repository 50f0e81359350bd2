import { hostConfigLabel } from '#libs/model';
import { expect } from 'chai';
import { firstObstacle } from './start-obstacles.js';

const obstacleFor = async (...question: Parameters<typeof firstObstacle>) =>
  (await firstObstacle(...question))?.error;

describe("a volume of the same name on a standby's node", () => {
  const obstacleWith = (user: object, more = {}) =>
    obstacleFor(
      {
        ask: async () => null,
        facts: async () => ({ volume: { users: [{ name: 'look', ...user }], ...more } }),
      } as never,
      { group: { volumes: ['rows'], services: [] }, to: { hostname: 'n2' } } as never,
      new AbortController().signal,
    );

  it('is an obstacle if it cannot be set aside', async () => {
    for (const more of [{ isLocal: false }, { isMountPoint: true }])
      expect(await obstacleWith({}, more)).to.contain('it has another volume named rows');
  });

  it('is otherwise an obstacle only while a plain container runs with it', async () => {
    expect(await obstacleWith({ isRunning: true })).to.contain('n2: container look uses');
    expect(await obstacleWith({ isRunning: false })).to.equal(undefined);
    expect(await obstacleWith({ isRunning: true, taskId: 't' })).to.equal(undefined);
  });
});

describe('a handover', () => {
  it('asks for a test start and for the devices of its services', async () => {
    const Labels = { [hostConfigLabel]: '{"Devices": [{"PathOnHost": "/dev/ttyUSB0"}]}' };
    const services = [{ spec: { Name: 'home', TaskTemplate: { ContainerSpec: { Labels } } } }];
    const asked = await obstacleFor(
      { ask: async (request: object) => JSON.stringify(request) } as never,
      { kind: 'handover', group: { volumes: [], services }, to: {} } as never,
      new AbortController().signal,
    );
    expect(asked).to.include('?start=1').and.include('"paths":["/dev/ttyUSB0"]');
  });
});

describe('a volume that was created with options', () => {
  const table: [home: object, standby: object | undefined, obstacle: RegExp][] = [
    [{ isOnHost: true }, { isLocal: false }, /is not copied/],
    [{}, undefined, /must first be created/],
    [{}, { isLocal: true }, /must first be created/],
    [{}, { isLocal: false }, /^none$/],
  ];
  for (const [home, standby, expected] of table)
    it(`is judged from ${JSON.stringify([home, standby])}`, async () => {
      const spec = { TaskTemplate: { ContainerSpec: { Mounts: [{ Type: 'volume', Source: 'files' }] } } };
      const obstacle = await obstacleFor(
        { ask: async () => null, facts: async (node: object) => node } as never,
        {
          group: { volumes: [], services: [{ spec }] },
          from: { volume: home },
          to: { volume: standby },
        } as never,
        new AbortController().signal,
      );
      expect(obstacle ?? 'none').to.match(expected);
    });
});

describe('a host path', () => {
  it('must be of the same kind on both nodes', async () => {
    const spec = { TaskTemplate: { ContainerSpec: { Mounts: [{ Type: 'bind', Source: '/app.conf' }] } } };
    const obstacleWith = (from: unknown, to: unknown) =>
      obstacleFor(
        {
          ask: async ({ node, path }: { node: unknown; path: string }) =>
            path.endsWith('directories') ? node : null,
        } as never,
        { group: { volumes: [], services: [{ spec }] }, from: [from], to: [to] } as never,
        new AbortController().signal,
      );
    expect(await obstacleWith(false, true)).to.include('/app.conf is a file on one node');
    expect([await obstacleWith(true, true), await obstacleWith(null, true)]).to.deep.equal([
      undefined,
      undefined,
    ]);
  });
});
