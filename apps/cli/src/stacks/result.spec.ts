import { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import { printFailure, printSuccess, wayOutOfUndo } from './result.js';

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
  fields: object = {},
): Promise<string[]> {
  const lines: string[] = [];
  const add = (...more: string[]): void => void lines.push(...more);
  const deployment = {
    stack,
    number: 4,
    kind: 'deploy',
    state: 'succeeded',
    steps: [],
    notes: [],
    since,
    ...fields,
  };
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

  it('names the evidence before the last line', async () => {
    const steps = [{ name: 'web', evidence: 'checked' }];
    expect(await printed(apiWith([{}]), 'shop', [], { steps })).to.deep.equal(['Checked: web', up]);
  });

  it('fails if an unchanged service is still failing', async () => {
    const notUp = ['Service shop_db keeps crashing.'];
    expect(await printed(apiWith([{}]), 'shop', [], { notUp })).to.deep.equal([`error: ${notUp[0]}`]);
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

describe('the result of a deployment that failed', () => {
  const web = { kind: 'service', name: 'web', action: 'update', state: 'rolled-back', text: 'a task failed' };
  const api = { ...web, name: 'api', state: 'done' };
  const job = { ...web, state: 'failed', isJob: true };
  const served = { number: 1, state: 'succeeded' };
  const cause = {
    kind: 'exit',
    message: 'Task web.1 exited with code 1.',
    details: [],
    logLines: ['KEY is not set'],
    suggestions: [
      { text: 'Read the whole log', command: 'enxame logs web' },
      { text: 'Look at the tasks', command: 'docker service ps web' },
    ],
  };

  async function linesOf(fields: object, history: object[] = [served]): Promise<string[]> {
    const failed = { stack: 'shop', number: 3, kind: 'deploy', state: 'failed', notes: [], ...fields };
    const answers: Record<string, object> = {
      explainService: { summary: 'Service web has 1/1 replicas running.', causes: [cause] },
      listDeployments: { items: [...history, failed] },
    };
    const client = { call: (operation: string) => Promise.resolve(answers[operation]) };
    const lines: string[] = [];
    const print = (...more: string[]): void => void lines.push(...more);
    await printFailure(client as never, failed as never, String, { print } as never);
    return lines;
  }

  it('shows the cause with its log lines, and one command', async () => {
    expect(await linesOf({ steps: [web] })).to.deep.equal([
      '',
      'web: a task failed',
      '  Service web has 1/1 replicas running.',
      '  Task web.1 exited with code 1.',
      '    Last log lines:',
      '      | KEY is not set',
      '',
      'Rolled back to the previous version: web',
      'Read the whole log: enxame logs web',
    ]);
  });

  const [logs, undo] = ['enxame logs web', 'enxame stack undo shop'];
  const failedUndo = { number: 2, state: 'failed', restores: 1 };
  const cases: [string, object, object[], string[]][] = [
    ['an undo if a change stays', { steps: [api, web] }, [served], [undo]],
    ['no undo without an earlier success', { steps: [api, web] }, [], [logs]],
    ['no undo that has failed', { steps: [api, web] }, [served, failedUndo], ['enxame stack history shop']],
    [
      'no undo for a new service',
      { steps: [{ ...web, action: 'create', state: 'failed' }] },
      [served],
      [logs],
    ],
    ['no undo for a job', { steps: [job] }, [served], [logs]],
    ['the snapshot for a job', { steps: [job], snapshot: { dataOf: 1 } }, [served], [`${undo} --with-data`]],
    ['the status after a refusal', { steps: [{ ...web, state: 'refused' }] }, [served], ['enxame status']],
    ['nothing during an automatic undo', { steps: [api, web], undoneBy: 4 }, [served], []],
  ];
  for (const [title, fields, history, commands] of cases)
    it(`suggests ${title}`, async () => {
      const text = (await linesOf(fields, history)).join('\n');
      expect(text.match(/(enxame|docker) .*/g) ?? []).to.deep.equal(commands);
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
  const back =
    'To return the whole stack to the version from before the undo, run: enxame stack undo shop --to 2';
  const other = 'To choose another version for an undo with --to, run: enxame stack history shop';
  const cases: [string, object, object[], string | undefined][] = [
    ['names the version from before it', undo(3, web), [served], back],
    ['names it if a service is back already', undo(3, { ...web, state: 'rolled-back' }), [served], back],
    ['names it when repeated', undo(4, { ...web, action: 'keep' }), [undo(3, web), served], back],
    ['does not name its own target', undo(3, web), [{ ...served, number: 1 }], other],
    ['names none on replaced data', undo(3, { kind: 'volume' }, web), [served], undefined],
    [
      'names none when repeated on replaced data',
      undo(4, web),
      [undo(3, { kind: 'volume' }), served],
      undefined,
    ],
  ];
  for (const [title, failed, history, advice] of cases)
    it(title, () => expect(wayOutOfUndo(failed as never, history as never)).to.deep.equal(advice));
});
