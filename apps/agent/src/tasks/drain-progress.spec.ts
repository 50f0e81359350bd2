import type { BalanceItem, RevisionItem, TaskId } from '#libs/model';
import type { ServerSocket } from '#libs/network';
import { expect } from 'chai';
import { drainLimitsOf, DrainProgress, isLastTask } from './drain-progress.js';

/** What a client's connection looks like at a moment of the drain. */
type Client = (atMs: number) => { socket?: Partial<ServerSocket>; direct?: string[] };

const idle: Client = (atMs) => ({ socket: { idleMs: 5_000 + atMs } });
const stream: Client = (atMs) => ({ socket: { sent: atMs } });
const upload: Client = (atMs) => ({ socket: { received: atMs, awaitsAnswer: true } });
const stalledDownload: Client = (atMs) => ({ socket: { idleMs: 5_000 + atMs, hasUnsent: true } });
const request =
  (answeredAtMs: number, ageMs = 2_000): Client =>
  (atMs) => ({
    socket:
      atMs < answeredAtMs ? { idleMs: ageMs + atMs, awaitsAnswer: true } : { idleMs: atMs - answeredAtMs },
  });
/** Opens a short connection every second. */
const proxy =
  (untilMs: number): Client =>
  (atMs) => ({ direct: [`10.0.0.9 ${Math.floor(Math.min(atMs, untilMs) / 1000)}`] });

/** The whole second in which the stop signal is sent, with a grace period of 30 s. */
function stopSecond(clients: Client[], { isLast = false, proxyMs = 0, graceMs = 30_000 } = {}): number {
  const progress = new DrainProgress({ graceMs, requestAgeMsMax: 30_000, proxyMs });
  for (let atMs = 0; ; atMs += 100) {
    const states = clients.map((client) => client(atMs));
    const defaults = { received: 1, sent: 1, idleMs: 0, awaitsAnswer: false, hasUnsent: false };
    const sockets = states.flatMap(({ socket }, index) =>
      socket ? { name: `${index}`, ...defaults, ...socket } : [],
    );
    const connections = {
      active: sockets.filter(({ idleMs }) => idleMs <= 1000).length,
      known: states.length,
      direct: states.flatMap(({ direct = [] }) => direct),
    };
    if (progress.isDone({ fromMs: atMs, toMs: atMs, connections, sockets, isLast }))
      return Math.floor(atMs / 1000);
  }
}

describe('the stop signal of a draining task', () => {
  const cases: [name: string, clients: Client[], withOthers: number, asLast: number][] = [
    ['no client', [], 0, 0],
    ['an idle connection', [idle], 0, 0],
    ['a slow request', [request(12_000)], 13, 13],
    ['a request that is never answered', [request(Infinity)], 30, 29],
    ['an old message that needed no answer', [request(Infinity, 600_000)], 30, 2],
    ['a stream', [stream], 30, 2],
    ['a client that keeps sending', [upload], 30, 2],
    ['a download to a slow reader', [stalledDownload], 30, 2],
    ['a stream and a slow request', [stream, request(12_000)], 30, 13],
    ["a container that connected before, perhaps to the task's address", [proxy(0)], 2, 0],
    ['a proxy that finds out after 9 s', [proxy(9_000)], 14, 0],
    ['a proxy that never finds out', [proxy(Infinity)], 30, 0],
  ];
  for (const [name, clients, withOthers, asLast] of cases) {
    it(`with ${name} comes after ${withOthers} s, or after ${asLast} s for the last task`, () => {
      expect([stopSecond(clients), stopSecond(clients, { isLast: true })]).to.deep.equal([
        withOthers,
        asLast,
      ]);
    });
  }

  it('waits for a slow request also after the gateways have used most of the grace period', () => {
    expect(stopSecond([request(5_000, 21_000)], { isLast: true, graceMs: 10_000 })).to.equal(6);
  });

  it('waits for a proxy that the labels name even without traffic, unless no other task could take over', () => {
    expect(stopSecond([], { proxyMs: 18_000 })).to.equal(18);
    expect(stopSecond([], { proxyMs: 18_000, isLast: true })).to.equal(0);
  });
});

describe("the time for Traefik to drop a task's address", () => {
  const enabled = { 'traefik.enable': 'true' };
  const cases: [Record<string, string>, graceSeconds: number | undefined, proxyMs: number][] = [
    [{ team: 'shop' }, undefined, 0],
    [enabled, undefined, 18_000],
    [{ 'traefik.http.routers.web.rule': 'Host(`example.org`)' }, 60, 18_000],
    [enabled, 5, 5_000],
    [{ 'traefik.enable': 'false' }, undefined, 0],
    [{ ...enabled, 'traefik.swarm.lbswarm': 'true' }, undefined, 0],
    [{ ...enabled, 'traefik.docker.LBSwarm': 'True' }, undefined, 0],
  ];
  for (const [serviceLabels, seconds, proxyMs] of cases) {
    it(`is ${proxyMs} ms with ${JSON.stringify(serviceLabels)} and a grace period of ${seconds ?? 'default'}`, () => {
      const ContainerSpec = seconds === undefined ? {} : { StopGracePeriod: seconds * 1e9 };
      const revision = { serviceLabels, taskTemplate: { ContainerSpec } } as RevisionItem;
      expect(drainLimitsOf(revision).proxyMs).to.equal(proxyMs);
    });
  }

  it('is zero behind the gateway alone, whose own wait counts against the grace period', () => {
    const revision = { serviceLabels: enabled as object, taskTemplate: {} } as RevisionItem;
    const limits = (isOnlyProxy: boolean) => drainLimitsOf(revision, { drainedMs: 4_000, isOnlyProxy });
    expect(limits(true)).to.deep.equal({ graceMs: 6_000, requestAgeMsMax: 10_000, proxyMs: 0 });
    expect(limits(false)).to.deep.equal({ graceMs: 6_000, requestAgeMsMax: 10_000, proxyMs: 18_000 });
  });
});

describe('the last task of a service', () => {
  it('is the only endpoint, or has a host-mode port', () => {
    const isLast = (PublishMode: string, ...tasks: string[]): boolean => {
      const service = {
        endpoint: { ports: [{ PublishMode }] },
        endpoints: tasks.map((taskId) => ({ taskId })),
      };
      return isLastTask({ id: 'own' as TaskId }, service as BalanceItem);
    };
    const answers = [
      isLast('ingress'),
      isLast('ingress', 'own'),
      isLast('ingress', 'other'),
      isLast('host', 'other'),
    ];
    expect(answers).to.deep.equal([true, true, false, true]);
  });
});
