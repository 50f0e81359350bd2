import { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import { printFailure, printSuccess, undoAdvice, wayOutOfUndo } from './result.js';

const route = {
  name: 'shop_web@enxame',
  stack: 'shop',
  service: 'shop_web',
  state: 'active',
  urls: ['https://a.test'],
  certificates: [],
  errors: [],
};

/** Answers with the route in each of these states in turn, and then keeps the last one. */
function apiWith(states: object[], gateway: object = {}): ApiClient {
  return new ApiClient(() => {
    const items = [{ ...route, ...(states.length > 1 ? states.shift() : states[0]) }];
    const body = Readable.from([Buffer.from(JSON.stringify({ items, problems: [], ...gateway }))]);
    return Promise.resolve({ status: 200, body });
  });
}

async function printed(
  api: ApiClient,
  stack = 'shop',
  since?: string[],
  steps: object[] = [],
): Promise<string[]> {
  const lines: string[] = [];
  const add = (...more: string[]): void => void lines.push(...more);
  const deployment = { stack, number: 4, kind: 'deploy', state: 'succeeded', steps, notes: [], since };
  await printSuccess(api, deployment as never, String, { print: add, warn: add } as never).catch(
    ({ message }: Error) => add(`error: ${message.split('\n').at(-1)!.trim()}`),
  );
  return lines;
}

describe('the result of a deployment that succeeded', () => {
  const problems = [{ message: 'port 443 is in use', nodes: ['n1'] }];
  const up = 'shop is up: https://a.test';

  it('names the addresses, and warns about gateways that do not listen', async () => {
    expect(await printed(apiWith([{}]))).to.deep.equal([up]);
    expect(await printed(apiWith([{}], { problems }))).to.deep.equal([
      'the gateway has a problem on n1: port 443 is in use',
      up,
    ]);
    expect(await printed(apiWith([{}], { hasHiddenProblems: true }))).to.deep.equal([
      'the gateway has a problem. Ask an admin to run "enxame status"',
      up,
    ]);
  });

  it('does not call a stack up that has lost tasks since', async () => {
    const since = ['Service shop_db now has 0/1 running.'];
    expect(await printed(apiWith([{}]), 'shop', since)).to.deep.equal([
      ...since,
      'shop was up when deployment 4 ended: https://a.test',
    ]);
  });

  it('does not call a stack up while a paused node runs its old version', async () => {
    const text = '2/3 running; the old version stays on n3, where no new task can start';
    expect(
      await printed(apiWith([{}]), 'shop', [], [{ kind: 'service', action: 'update', text }]),
    ).to.deep.equal(['shop is running, but some nodes keep the old version: https://a.test']);
  });

  it('does not call a stack up whose web server has never answered without an error', async () => {
    const step = {
      kind: 'service',
      action: 'create',
      text: '1/1 running',
      warnings: ['GET / gets a 5xx status'],
    };
    expect(await printed(apiWith([{}]), 'shop', undefined, [step])).to.deep.equal([
      'shop is running, but recent requests have failed: https://a.test',
    ]);
  });

  it('does not call a stack up whose services all have 0 replicas or a schedule', async () => {
    const stopped = { kind: 'service', action: 'update', text: 'untried: the service has 0 replicas' };
    const resultOf = (...steps: object[]) => printed(apiWith([{}]), 'shop', undefined, steps);
    expect(await resultOf(stopped)).to.deep.equal(['shop is deployed, but runs no task: https://a.test']);
    expect(await resultOf(stopped, { ...stopped, text: '1/1 running' })).to.deep.equal([up]);
    expect(await resultOf(stopped, { ...stopped, text: 'scheduled' })).to.deep.equal([
      'shop is scheduled, but this deployment has tried none of its jobs: https://a.test',
    ]);
  });

  it('names no address whose gateway has gone since', async () => {
    expect(await printed(apiWith([{ noGateway: 'disabled' }]))).to.deep.equal(['shop is up']);
  });

  it('is up with a route that Traefik still serves', async () => {
    const theirs = { state: 'closed', errors: ['why'], noGateway: 'traefik' };
    expect(await printed(apiWith([theirs]))).to.deep.equal(['route of shop_web: why', 'shop is up']);
  });

  it('is up with a service that sleeps while its certificate is missing', async () => {
    const asleep = { state: 'no-tasks', certificates: [{ error: 'later' }], errors: ['later'] };
    expect(await printed(apiWith([asleep]))).to.deep.equal(['route of shop_web: later', up]);
  });

  it('does not mention the gateway for a stack without routes', async () => {
    expect(await printed(apiWith([{ noGateway: 'down' }], { problems }), 'blog')).to.deep.equal([
      'blog is up',
    ]);
  });
});

describe('the result of a deployment whose service was removed', () => {
  async function adviceWith(services: number): Promise<string | undefined> {
    const step = { kind: 'service', name: 'web', state: 'failed', text: 'removed by somebody else' };
    const failed = { stack: 'shop', number: 2, kind: 'deploy', state: 'failed', steps: [step], notes: [] };
    const answers: Record<string, object> = {
      explainService: { asDeclared: true },
      listDeployments: { items: [{ number: 1, state: 'succeeded' }, failed] },
      listStacks: { items: [{ name: 'shop', services }] },
    };
    const api = { call: (operation: string) => Promise.resolve(answers[operation]) };
    const lines: string[] = [];
    const print = (...more: string[]): void => void lines.push(...more);
    await printFailure(api as never, failed as never, String, { print } as never);
    return lines.at(-1);
  }

  it('advises an undo only if the stack still exists', async () => {
    expect(await adviceWith(1)).to.include('enxame stack undo shop');
    expect(await adviceWith(0)).to.equal(
      'The stack shop was removed meanwhile. To bring it back, deploy it again.',
    );
  });
});

describe('an undo that has failed', () => {
  const web = { kind: 'service', action: 'update', state: 'failed' };
  const undo = (number: number, ...steps: object[]) => ({
    stack: 'shop',
    number,
    kind: 'undo',
    state: 'failed',
    restores: 1,
    notes: [],
    steps,
  });
  const served = { number: 2, kind: 'deploy', state: 'succeeded', steps: [] };
  const back = [
    'To return the whole stack to the version from before the undo, run: enxame stack undo shop --to 2',
  ];
  const other = [
    'To try another version from "enxame stack history shop", run: enxame stack undo shop --to NUMBER',
  ];
  const cases: [string, object, object[], string[]][] = [
    ['names the version from before it', undo(3, web), [served], back],
    ['names it if a service is back already', undo(3, { ...web, state: 'rolled-back' }), [served], back],
    ['names it when repeated', undo(4, { ...web, action: 'keep' }), [undo(3, web), served], back],
    ['does not name its own target', undo(3, web), [{ ...served, number: 1 }], other],
    [
      'names none after a migration',
      { ...undo(3, web), notes: ['Job m has run since then. The data stays migrated'] },
      [{ ...served, number: 1 }],
      ['If this version does not fit the migrated data, deploy one that does.'],
    ],
    ['names none on replaced data', undo(3, { kind: 'volume' }, web), [served], []],
    ['names none when repeated on replaced data', undo(4, web), [undo(3, { kind: 'volume' }), served], []],
  ];
  for (const [title, failed, history, advice] of cases)
    it(title, () => expect(wayOutOfUndo(failed as never, history as never)).to.deep.equal(advice));
});

describe('the advice after a failed deployment', () => {
  it('does not repeat an undo that has failed', () => {
    const history = [
      { number: 1, state: 'succeeded' },
      { number: 2, state: 'failed' },
    ] as const;
    expect(undoAdvice('shop', history)).to.match(/undo shop$/);
    expect(undoAdvice('shop', [...history, { number: 3, state: 'failed', restores: 1 }])).to.match(
      /--to NUMBER$/,
    );
  });

  it('says that it would go further back after a deployment that changed nothing', () => {
    const history = [
      { number: 1, state: 'succeeded' },
      { number: 2, state: 'succeeded' },
      { number: 3, state: 'failed' },
    ] as const;
    expect(undoAdvice('shop', history, true)).to.include('would take back deployment 2 too');
  });

  it('passes over a version that failed after its success', () => {
    const history = [
      { number: 1, state: 'succeeded' },
      { number: 2, state: 'succeeded', hasFailedLater: true },
      { number: 3, state: 'failed' },
    ] as const;
    expect(undoAdvice('shop', history)).to.match(/undo shop --to 1$/);
  });
});
