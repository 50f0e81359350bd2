import type { AwaitedPorts } from '#libs/model';
import { expect } from 'chai';
import { PortWait, type PortVerdict } from './port-wait.js';

describe("the wait for a new task's ports", () => {
  type Look = [seconds: number, open: number[], verdict: PortVerdict['is']];
  const stories: [what: string, ports: Partial<AwaitedPorts>, looks: Look[]][] = [
    ['does not delay a program that never listens', {}, [[0, [], 'ready']]],
    [
      'lasts until all entry ports are open',
      { entryPorts: [80, 81] },
      [
        [0, [], 'waiting'],
        [1, [80], 'waiting'],
        [60, [80], 'waiting'],
        [61, [80, 81], 'ready'],
      ],
    ],
    [
      'covers the ports behind the virtual IP',
      { otherPorts: [5432] },
      [
        [20, [], 'waiting'],
        [21, [5432], 'ready'],
      ],
    ],
    [
      'ends with any port, if the old ones are unknown',
      { otherPorts: [0] },
      [
        [1, [], 'waiting'],
        [2, [5432], 'ready'],
      ],
    ],
    [
      'is short for a port that a new version has dropped',
      { entryPorts: [80], otherPorts: [9090] },
      [
        [30, [80], 'waiting'],
        [44, [80], 'waiting'],
        [45, [80], 'ready'],
      ],
    ],
    [
      'gives up after two minutes',
      { entryPorts: [80] },
      [
        [119, [], 'waiting'],
        [120, [], 'ready'],
      ],
    ],
    [
      'fails an update that would take a working route down',
      { entryPorts: [80, 81], requiredPorts: [80], failsAfterMs: 300_000 },
      [
        [299, [81], 'waiting'],
        [300, [81], 'failed'],
      ],
    ],
    [
      'fails an update that opens no published port',
      { entryPorts: [80], failsAfterMs: 300_000 },
      [
        [299, [81], 'waiting'],
        [300, [81], 'failed'],
      ],
    ],
    [
      'is short, and never fails, without a route or a published port',
      { otherPorts: [80], failsAfterMs: 300_000 },
      [
        [29, [], 'waiting'],
        [30, [], 'ready'],
        [300, [], 'ready'],
      ],
    ],
    [
      'lets an update give up one of its published ports',
      { entryPorts: [80, 81], failsAfterMs: 300_000 },
      [[120, [80], 'ready']],
    ],
  ];
  for (const [what, ports, looks] of stories)
    it(what, () => {
      const wait = new PortWait({
        entryPorts: [],
        otherPorts: [],
        requiredPorts: [],
        greetings: [],
        failsAfterMs: 0,
        ...ports,
      });
      expect(
        looks.map(([seconds, open]) => [seconds, open, wait.judge(open, seconds * 1_000).is]),
      ).to.deep.equal(looks);
    });

  it("waits for a route's protocol, also if the task is healthy, unless the port gives no answer", async () => {
    const ports = {
      entryPorts: [80],
      otherPorts: [],
      requiredPorts: [80],
      greetings: ['h2c:80'],
      failsAfterMs: 9,
    };
    const look = async (speaks: Record<string, boolean>, waitedMs = 0) =>
      (await new PortWait(ports).look([{ port: 80, isLoopback: false }], true, waitedMs, async () => speaks))
        .is;
    const verdicts = [
      look({ 'h2c:80': false }),
      look({ 'h2c:80': false }, 9),
      look({ 'h2c:80': true }),
      look({}),
    ];
    expect(await Promise.all(verdicts)).to.deep.equal(['waiting', 'failed', 'ready', 'ready']);
  });

  it('keeps a task waiting that has answered nothing', async () => {
    const ports = { entryPorts: [80], otherPorts: [], requiredPorts: [80], greetings: [], failsAfterMs: 9e5 };
    const wait = new PortWait(ports);
    for (const ms of [0, 800_000]) {
      const { is } = await wait.look([{ port: 80, isLoopback: false }], false, ms, async () => ({
        'http:80': null,
      }));
      expect(is).to.equal('waiting');
    }
  });

  it('follows a port that is corrected meanwhile', async () => {
    const portsOf = (port: number, failsAfterMs = 9e5) => ({
      entryPorts: [port],
      otherPorts: [],
      requiredPorts: [port],
      greetings: [],
      failsAfterMs,
    });
    const wait = new PortWait(portsOf(81));
    const verdicts = [];
    for (const [ms, ports] of [
      [1_000, portsOf(80)],
      [5_000, portsOf(80, 0)],
      [10_000, portsOf(80)],
    ] as const) {
      await wait.refresh(ms, async () => ports);
      verdicts.push(wait.judge([80], ms).is);
    }
    expect(verdicts).to.deep.equal(['waiting', 'waiting', 'ready']);
  });

  it('doubts a health check only if the program listens in the wrong place', () => {
    const ports = {
      entryPorts: [80],
      otherPorts: [9090],
      requiredPorts: [80],
      greetings: [],
      failsAfterMs: 1,
    };
    const isMisplaced = (open: number[], local: number[] = []): boolean =>
      new PortWait(ports).isMisplaced(
        [...open, ...local].map((port) => ({ port, isLoopback: local.includes(port) })),
      );
    expect([isMisplaced([], [80]), isMisplaced([8080])]).to.deep.equal([true, true]);
    expect([isMisplaced([]), isMisplaced([9090, 40_000], [81]), isMisplaced([80, 8080])]).to.not.include(
      true,
    );
  });

  const checks: [what: string, answers: Record<string, boolean | null>, seconds: number, verdict: string][] =
    [
      ['answers', { 'ready:80': true, 'works:80': true }, 0, 'ready'],
      ['answers 500', { 'ready:80': false, 'works:80': false }, 60, 'failed'],
      ['answers 500, but must arrive', { 'ready:80': false }, 60, 'ready'],
      ['hangs', { 'ready:80': null, 'works:80': null }, 300, 'failed'],
      ['hangs, but must arrive', { 'ready:80': null }, 60, 'ready'],
    ];
  for (const [what, opensAt, isHealthy, end] of [
    ['never listens', Infinity, false, [330, 'failed']],
    ['listens late, and then answers with errors for a moment', 120, false, [125, 'ready']],
    ['does not listen, but passes a health check of its image', Infinity, true, [0, 'ready']],
  ] as const)
    it(`ends as ${end[1]} after ${end[0]} s for a back end that ${what}`, async () => {
      const greetings = ['ready:80:api', 'works:80:api'];
      const ports = { entryPorts: [], otherPorts: [80], requiredPorts: [], greetings };
      const wait = new PortWait({ ...ports, failsAfterMs: 900_000 });
      const at = async (second: number) => {
        const [listeners, works] = [
          second < opensAt ? [] : [{ port: 80, isLoopback: false }],
          second >= opensAt + 5,
        ];
        const greet = async (): Promise<Record<string, boolean>> =>
          second < opensAt ? {} : { 'ready:80': works, 'works:80': works };
        return (await wait.look(listeners, isHealthy, second * 1000, greet)).is;
      };
      let second = 0;
      while ((await at(second)) === 'waiting') second++;
      expect([second, await at(second)]).to.deep.equal(end);
    });

  for (const [kind, end] of [
    ['root', 'failed'],
    ['page', 'failed'],
    ['ready', 'ready'],
  ] as const)
    it(`waits for ${kind} as long as the start period of a health check that passes`, async () => {
      const ports = {
        entryPorts: [80],
        otherPorts: [],
        requiredPorts: [],
        greetings: [`${kind}:80:api`],
        failsAfterMs: 0,
      };
      const wait = new PortWait(ports, 200_000);
      const greet = async () => ({ [`${kind}:80`]: false });
      const seen = [];
      for (const second of [0, 199, 200])
        seen.push((await wait.look([{ port: 80, isLoopback: false }], true, second * 1000, greet)).is);
      expect(seen).to.deep.equal(['waiting', 'waiting', end]);
    });

  for (const [what, answers, seconds, verdict] of checks)
    it(`ends as ${verdict} after ${seconds} s for a back end that ${what}`, async () => {
      const wait = new PortWait({
        entryPorts: [],
        otherPorts: [80],
        requiredPorts: [],
        greetings: Object.keys(answers),
        failsAfterMs: 900_000,
      });
      const at = async (second: number) =>
        (await wait.look([{ port: 80, isLoopback: false }], false, second * 1000, async () => answers)).is;
      let second = 0;
      while ((await at(second)) === 'waiting') second++;
      expect([second, await at(second)]).to.deep.equal([seconds, verdict]);
    });
});
