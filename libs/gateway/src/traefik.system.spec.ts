import { expect } from 'chai';
import type { Question } from './contract.js';
import { TestGateway } from './testing/test-gateway.js';
import { middlewareCases, routed, ruleCases, type Exchange } from './testing/traefik-cases.js';

const users = 'me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=';
const basic = (login: string): string => `Basic ${Buffer.from(login).toString('base64')}`;
const headersOf = (question: Question) => new Map(question.kind === 'check' ? question.headers : []);

describe("Traefik's labels, in a real HAProxy", () => {
  const gateway = new TestGateway();
  before(() => gateway.open());
  after(() => gateway.close());

  async function expectOutcome(url: string, outcome: string, exchange: Exchange = {}): Promise<void> {
    const { status, headers, seen } = await gateway.send(url, exchange);
    const pick = (all: object = {}, wanted: object = {}) =>
      Object.fromEntries(Object.keys(wanted).map((name) => [name, all[name as never]]));
    const { forwarded = {}, returned = {} } = exchange;
    expect({
      url,
      outcome: seen ? `${seen.service} ${seen.url}` : `${status} ${headers.location ?? ''}`.trim(),
      forwarded: pick(seen?.headers, forwarded),
      returned: pick(headers, returned),
    }).to.deep.equal({ url, outcome, forwarded, returned });
  }

  for (const { name, requests, ...setup } of [...ruleCases, ...middlewareCases]) {
    it(name, async () => {
      await gateway.serve(setup);
      for (const request of requests) await expectOutcome(...request);
    });
  }

  it('asks the agent about a password only once, and refuses requests while the agent is unavailable', async () => {
    const options = { users, realm: 'My "Shop"', removeheader: 'true', headerfield: 'X-User' };
    const labels = Object.entries(options).map(([name, value]) => [`m.basicauth.${name}`, value]);
    await gateway.serve({
      services: {
        ...routed('web', 'Host(`a.test`)', Object.fromEntries(labels)),
        ...routed('other', 'Host(`b.test`)', { 'n.basicauth.users': users.replace('me', 'you') }),
      },
    });
    gateway.judge = (question) =>
      headersOf(question).get('authorization') === basic('me:secret')
        ? { isAllowed: true }
        : { isAllowed: false, status: 401 };
    const returned = { 'www-authenticate': 'Basic realm="My \\"Shop\\""' };
    await expectOutcome('http://a.test/', '401', { returned });
    await expectOutcome('http://a.test/', '401', { headers: { authorization: basic('me:wrong') }, returned });
    const headers = { authorization: basic('me:secret'), 'x-user': 'root', x_user: 'root' };
    const forwarded = { authorization: undefined, 'x-user': 'me', x_user: undefined };
    await expectOutcome('http://a.test/', 'web /', { headers, forwarded });
    gateway.judge = () => undefined;
    await expectOutcome('http://a.test/', 'web /', { headers, forwarded });
    await expectOutcome('http://a.test/', '503', { headers: { authorization: basic('me:wrong') } });
    await expectOutcome('http://b.test/', '503', { headers });
    const checks = gateway.questions.map(
      (each) => each.kind === 'check' && gateway.state?.checks.get(each.checkId),
    );
    expect(checks.map((check) => check && check.kind === 'basic-auth' && check.users[0]?.name)).to.deep.equal(
      ['me', 'me', 'me', 'you'],
    );
  });

  it("passes on a forward auth's refusal, and replaces the client's copies of its headers", async () => {
    await gateway.serve({
      services: {
        sso: {},
        ...routed('web', 'Host(`a.test`)', {
          'm.forwardauth.address': 'http://sso:9091/verify',
          'm.forwardauth.authResponseHeaders': 'Remote-User,Remote-Groups',
          'm.forwardauth.authResponseHeadersRegex': '^X-Auth-',
        }),
      },
    });
    const refusal: [string, string][] = [
      ['Location', 'https://sso.test/'],
      ['Set-Cookie', 'a=1'],
      ['X-Split', 'a\r\nx-injected: 1'],
    ];
    gateway.judge = (question) =>
      headersOf(question).has('cookie')
        ? { isAllowed: true, requestHeaders: [['Remote-User', 'me']] }
        : { isAllowed: false, status: 302, headers: refusal, body: Buffer.from('log in') };
    const refused = await gateway.send('http://a.test/x?y');
    expect(refused).to.deep.include({ status: 302, body: 'log in' });
    expect(refused.headers).to.deep.include({ location: 'https://sso.test/', 'set-cookie': ['a=1'] });
    expect(refused.headers).not.to.have.any.keys('x-split', 'x-injected');
    expect(gateway.questions[0]).to.deep.include({ method: 'GET', target: '/x?y' });
    expect(headersOf(gateway.questions[0] as Question).get('x-forwarded-host')).to.equal('a.test');
    await expectOutcome('http://a.test/', 'web /', {
      method: 'POST',
      body: 'x'.repeat(100_000),
      headers: { cookie: 'a=1', 'remote-user': 'root', remote_groups: 'admins', 'x-auth-role': 'admin' },
      forwarded: { 'remote-user': 'me', remote_groups: undefined, 'x-auth-role': undefined },
    });
    gateway.judge = () => undefined;
    await expectOutcome('http://a.test/', '503', { headers: { cookie: 'a=1' } });
  });

  it("adds a forward auth's renewed cookies to the response, after the task's own", async () => {
    const labels = {
      'm.forwardauth.address': 'http://sso',
      'm.forwardauth.addAuthCookiesToResponse': 'Session, b',
    };
    await gateway.serve({ services: { sso: {}, ...routed('web', 'Host(`a.test`)', labels) } });
    expect([...gateway.state!.checks.values()][0]).to.deep.include({ responseCookies: ['Session', 'b'] });
    const cookies = ['Session=%[src]; Expires=Fri, 01 Jan 2100 00:00:00 GMT', 'b=2'];
    gateway.judge = () => ({ isAllowed: true, cookies });
    gateway.intercept = (_seen, _request, response) => (response.setHeader('set-cookie', 'b=1'), false);
    const { headers } = await gateway.send('http://a.test/');
    gateway.intercept = () => false;
    expect(headers['set-cookie']).to.deep.equal(['b=1', ...cookies]);
  });

  it('refills a rate limit, and says when to retry', async () => {
    await gateway.serve({
      services: {
        ...routed('quick', 'Host(`a.test`)', { 'm.ratelimit.average': '20' }),
        ...routed('slow', 'Host(`b.test`)', { 'n.ratelimit.average': '1', 'n.ratelimit.period': '1h' }),
      },
    });
    const startMs = performance.now();
    for (let passed = 0; passed < 4; ) if ((await gateway.send('http://a.test/')).seen) passed++;
    expect(performance.now() - startMs).to.be.above(2.4 * 50);
    await gateway.send('http://b.test/');
    expect(Number((await gateway.send('http://b.test/')).headers['retry-after'])).to.be.within(3_500, 3_600);
  });

  it('takes a task out while it fails the health check', async () => {
    const check = 'traefik.http.services.web.loadbalancer.healthcheck';
    const { web } = routed('web', 'Host(`a.test`)');
    await gateway.serve({
      services: { web: { ...web, [`${check}.path`]: '/sick', [`${check}.interval`]: '100ms' } },
    });
    while ((await gateway.send('http://a.test/')).seen);
    expect(await gateway.send('http://a.test/')).to.include({ status: 503, body: 'no available server\n' });
  });
});
