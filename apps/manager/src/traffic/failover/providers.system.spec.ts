import { send, type sendOutside } from '#libs/http';
import { expect } from 'chai';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cloudflare } from './cloudflare.js';
import { runCommand } from './command.js';
import { afterFailure, afterSuccess, isDue } from './failover-loop.js';
import type { Publication } from './failover-tables.js';
import type { ProviderError } from './provider-error.js';

const never = new AbortController().signal;
const failureOf = (call: Promise<void>): Promise<ProviderError> =>
  call.then(
    () => expect.fail('the call has succeeded'),
    (error: ProviderError) => error,
  );

describe("a stand-in for Cloudflare's API", () => {
  type Row = { id: string; type: string; name: string; content: string; ttl: number; proxied?: boolean };
  const zones = ['a.example', 'ample.com', 'b.example', 'c.example', 'example.com'].map((name) => ({
    id: `zone-${name}`,
    name,
  }));
  let server: Server;
  let records: Row[];
  let writes: string[];
  /** How many more requests the rate limit allows. */
  let allowed: number;

  const add = (type: string, name: string, content: string, more: Partial<Row> = {}): number =>
    records.push({ id: crypto.randomUUID(), type, name, content, ttl: 60, ...more });
  const shown = (): string[] =>
    records
      .map(
        ({ name, type, content, ttl, proxied }) =>
          `${name} ${ttl} ${type} ${content}${proxied ? ' proxied' : ''}`,
      )
      .sort();

  async function answer(request: IncomingMessage): Promise<[number, object]> {
    const { pathname, searchParams } = new URL(request.url!, 'http://localhost');
    const refusal = (code: number, message: string) => ({
      success: false,
      errors: [{ code, message }],
      result: null,
    });
    const page = (all: object[]): [number, object] => {
      const number = Number(searchParams.get('page'));
      const result_info = { page: number, per_page: 2, total_pages: Math.ceil(all.length / 2) };
      return [200, { success: true, errors: [], result: all.slice(2 * number - 2, 2 * number), result_info }];
    };
    if (allowed-- <= 0) return [429, refusal(971, 'Please wait and consider throttling your request speed')];
    if (request.headers.authorization !== 'Bearer right') return [403, refusal(9109, 'Invalid access token')];
    if (pathname === '/client/v4/zones') return page(zones);
    const [, id] = /^\/client\/v4\/zones\/zone-example.com\/dns_records(?:\/(.+))?$/.exec(pathname)!;
    if (request.method === 'GET')
      return page(records.filter(({ name }) => name === searchParams.get('name')));
    const body = JSON.parse((await text(request)) || '{}') as Row;
    writes.push(request.method!);
    if (request.method === 'DELETE') {
      records = records.filter((record) => record.id !== id);
      return [200, { result: { id } }];
    }
    if (request.method === 'PATCH') Object.assign(records.find((record) => record.id === id)!, body);
    else add(body.type, body.name, body.content, body);
    return [200, { success: true, errors: [], result: body }];
  }

  function cloudflare(names: string[], cloudflareToken = 'right'): Cloudflare {
    const { port } = server.address() as AddressInfo;
    const toStandIn: typeof sendOutside = (url, request) =>
      send({ ...request, host: '127.0.0.1', port, path: url.pathname + url.search });
    return new Cloudflare({ names, ttlSeconds: 60, cloudflareToken }, never, toStandIn);
  }

  before(async () => {
    server = createServer((request, response) => {
      void answer(request).then(([status, body]) =>
        response
          .writeHead(status, {
            'content-type': 'application/json',
            ...(status === 429 && { 'retry-after': '120' }),
          })
          .end(JSON.stringify(body)),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });
  beforeEach(() => {
    [records, writes, allowed] = [[], [], Infinity];
  });
  after(() => void server.close());

  it("gets the name's addresses replaced, additions first, and no other record touched", async () => {
    add('TXT', 'example.com', 'v=spf1 -all');
    add('MX', 'example.com', 'mail.example.com');
    add('A', 'mail.example.com', '192.0.2.9');
    add('A', 'example.com', '192.0.2.1', { ttl: 3_600 });
    add('A', 'example.com', '192.0.2.2');
    add('AAAA', 'example.com', '2001:db8:0:0::1');
    for (let round = 0; round < 2; round++)
      await cloudflare(['example.com']).publish(['192.0.2.1', '192.0.2.3', '2001:db8::1']);
    expect(writes).to.deep.equal(['PATCH', 'POST', 'DELETE']);
    expect(shown()).to.deep.equal([
      'example.com 60 A 192.0.2.1',
      'example.com 60 A 192.0.2.3',
      'example.com 60 AAAA 2001:db8:0:0::1',
      'example.com 60 MX mail.example.com',
      'example.com 60 TXT v=spf1 -all',
      'mail.example.com 60 A 192.0.2.9',
    ]);
  });

  it('keeps a proxied name proxied', async () => {
    add('A', 'example.com', '192.0.2.1', { ttl: 1, proxied: true });
    await cloudflare(['example.com']).publish(['192.0.2.2']);
    expect(shown()).to.deep.equal(['example.com 1 A 192.0.2.2 proxied']);
  });

  it('gets the other names although one is an alias or in no zone', async () => {
    add('CNAME', 'www.example.com', 'example.com');
    const failure = await failureOf(
      cloudflare(['www.example.com', 'example.org', 'example.com']).publish(['192.0.2.2']),
    );
    expect(failure.message).to.include('www.example.com: it is an alias');
    expect(shown()).to.deep.equal(['example.com 60 A 192.0.2.2', 'www.example.com 60 CNAME example.com']);
    expect((await failureOf(cloudflare(['example.org']).check())).message).to.include(
      'no access to its zone',
    );
  });

  it('has its errors reported without the token', async () => {
    expect(await failureOf(cloudflare(['example.com'], 'wrong').check())).to.include({
      message: 'Cloudflare answered with status 403',
      detail: 'Invalid access token (code 9109)',
    });
  });

  it('is left alone for as long as its rate limit asks, with the old record still there', async () => {
    add('A', 'example.com', '192.0.2.1');
    allowed = 4;
    const failure = await failureOf(cloudflare(['example.com', 'edge.example.com']).publish(['192.0.2.2']));
    expect([allowed, shown()]).to.deep.equal([-1, ['example.com 60 A 192.0.2.1']]);
    const wanted = { nodeIds: ['b'], nodeNames: ['b'], addresses: ['192.0.2.2'] };
    const last = { wanted, settingsVersion: 1, ...afterFailure(undefined, failure, 0) } as Publication;
    expect(
      [119_000, 120_000].map((nowMs) => isDue(last, { ...wanted, addresses: [] }, 1, nowMs)),
    ).to.deep.equal([false, true]);
  });
});

describe("a failover's command", () => {
  let directory: string;
  const run = (script: string, signal = never): Promise<void> => {
    const command = join(directory, 'publish');
    writeFileSync(command, `#!/bin/sh\ncd ${directory}\n${script}\n`, { mode: 0o755 });
    const set = { nodeIds: [], nodeNames: ['a', 'b'], addresses: ['192.0.2.1', '192.0.2.2', '2001:db8::1'] };
    return runCommand({ command, names: ['example.com'], ttlSeconds: 5 }, set, signal, 1);
  };
  beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'enxame-failover-'))));
  afterEach(() => rmSync(directory, { recursive: true }));

  it('succeeds whatever it prints or leaves running, and is not called slow if it is killed', async () => {
    await run('head -c 2000000 /dev/zero; sleep 2 & exit 0');
    expect((await failureOf(run('kill -9 $$'))).message).to.not.include('did not finish');
  });

  it('gets the healthy set', async () => {
    await run('cat; env | grep ^ENXAME | sort > got');
    expect(readFileSync(join(directory, 'got'), 'utf8').trim().split('\n')).to.deep.equal([
      'ENXAME_IPV4=192.0.2.1 192.0.2.2',
      'ENXAME_IPV6=2001:db8::1',
      'ENXAME_NAMES=example.com',
      'ENXAME_NODES=a b',
      'ENXAME_TTL=5',
    ]);
  });

  it('has its output kept apart from the reason that viewers see', async () => {
    expect(await failureOf(run('echo key >&2; exit 3'))).to.include({
      message: `${directory}/publish failed with code 3`,
      detail: 'key',
    });
  });

  it('ends with its children at the time limit, and when the leader loses its office', async function () {
    this.timeout(10_000);
    const late = '(sleep 1.5; touch late) & wait';
    expect((await failureOf(run(late))).message).to.include('did not finish within 1 s');
    await failureOf(run(late, AbortSignal.timeout(200)));
    await sleep(1_600);
    expect(existsSync(join(directory, 'late'))).to.equal(false);
  });
});

describe('outdated answers in caches', () => {
  it('last as long as the TTL that they were given with', () => {
    const setOf = (...nodeIds: string[]) => ({ nodeIds, nodeNames: nodeIds, addresses: [] });
    const first = afterSuccess(undefined, setOf('a', 'b'), 120, 0) as Publication;
    const lowered = afterSuccess(first, setOf('a', 'b'), 1, 500_000) as Publication;
    expect(lowered.caches?.outdatedUntilMs).to.equal(120_000);
    expect(afterSuccess(lowered, setOf('a'), 1, 510_000).caches?.outdatedUntilMs).to.equal(620_000);
  });
});
