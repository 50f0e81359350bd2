import type { AwaitedPorts } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { PortWait } from './port-wait.js';

describe("the wait for a new task's ports and check", () => {
  const check = { port: 80, path: '/', protocol: 'http', host: '', statuses: [] };
  const portsOf = (ports: Partial<AwaitedPorts>): AwaitedPorts => ({
    entryPorts: [],
    requiredPorts: [],
    otherPorts: [],
    failsAfterMs: 0,
    mustPass: false,
    ...ports,
  });
  interface Setting extends Partial<AwaitedPorts> {
    health?: 'healthy';
    runtime?: string;
    othersServe?: true;
  }
  function begin({ health, runtime, othersServe, ...ports }: Setting) {
    const container = { config: { runtime }, health: { status: health ?? 'none' } } as ContainerState;
    const wait = new PortWait(portsOf(ports), container);
    const sentAt: number[] = [];
    const look = (seconds: number, open: number[], status = 500) =>
      wait.look({
        listeners: open.map((port) => ({ port, isLoopback: false })),
        waitedMs: seconds * 1_000,
        othersServe: othersServe ?? false,
        check: async () => (
          sentAt.push(seconds), { passes: status === 200, text: `GET / got status ${status}` }
        ),
      });
    return { wait, look, sentAt };
  }

  /** The task may run after the last look, and not before. */
  const stories: [what: string, Setting, ...looks: [seconds: number, open: number[], status?: number][]][] = [
    ['does not delay a program that never listens', {}, [0, []]],
    [
      'lasts until all required ports are open',
      { requiredPorts: [80, 81] },
      [0, []],
      [60, [80]],
      [61, [80, 81]],
    ],
    ['needs them beside a health check too', { requiredPorts: [80], health: 'healthy' }, [0, []], [1, [80]]],
    ['covers the ports behind the virtual IP', { otherPorts: [5432] }, [20, []], [21, [5432]]],
    ['ends with any port, if the old ones are unknown', { otherPorts: [0] }, [1, []], [2, [5432]]],
    [
      'is short for a dropped port',
      { requiredPorts: [80], otherPorts: [90] },
      [30, [80]],
      [59, [80]],
      [60, [80]],
    ],
    ['leaves other ports to a health check', { otherPorts: [90], health: 'healthy' }, [0, []]],
    ['ends after two minutes outside a rollout', { requiredPorts: [80] }, [119, []], [120, []]],
    ['lasts as long as a rollout says', { requiredPorts: [80], failsAfterMs: 900_000 }, [899, []], [900, []]],
    [
      'lasts until the check passes',
      { check, mustPass: true },
      [0, [], 200],
      [1, [80]],
      [9_999, [80]],
      [10_000, [80], 200],
    ],
    ['lets a proven version that fails it run alone', { check }, [119, [80]], [120, [80]]],
    [
      'keeps that version from others that serve',
      { check, othersServe: true },
      [999, [80]],
      [1_000, [80], 200],
    ],
    [
      'is only for the check if the sockets are hidden',
      { check, requiredPorts: [80], runtime: 'runsc' },
      [0, []],
      [1, [], 200],
    ],
  ];
  for (const [what, setting, ...looks] of stories)
    it(what, async () => {
      const { look } = begin(setting);
      for (const each of looks)
        expect((await look(...each)) === undefined, `after ${each[0]} s`).to.equal(each === looks.at(-1));
    });

  it('sends one check a second once the port is open, and reports its fault', async () => {
    const { look, sentAt } = begin({ check, requiredPorts: [80] });
    const message = 'waiting for its program to listen on port 80';
    expect(await look(0, [])).to.deep.equal({ message, portWait: {} });
    for (const seconds of [1, 1.5, 2, 2.9]) await look(seconds, [80]);
    expect(await look(3, [])).to.deep.equal({
      message: `${message} and pass its check: GET / got status 500`,
      portWait: { checkFault: 'GET / got status 500' },
    });
    expect(sentAt).to.deep.equal([1, 2, 3]);
  });

  it('follows a corrected port, and drops the check under a leader that knows none', async () => {
    const { wait, look } = begin({ check, mustPass: true, requiredPorts: [81], failsAfterMs: 900_000 });
    await wait.refresh(5_000, async () => undefined);
    expect((await look(5, [80]))?.message).to.include('port 81');
    await wait.refresh(10_000, async () => portsOf({ requiredPorts: [80], failsAfterMs: 900_000 }));
    expect([await look(10, [80]), wait.hasPassed]).to.deep.equal([undefined, false]);
  });
});
