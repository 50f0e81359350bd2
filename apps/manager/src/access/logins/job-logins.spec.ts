import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { TokenApi } from '../tokens/testing/token-api.js';
import { JobIssuer } from './testing/job-issuer.js';

describe("a job's login", function () {
  this.timeout(30_000);
  let [api, issuer, aud] = [] as unknown as [TokenApi, JobIssuer, string];
  beforeEach(async () => {
    [api, issuer] = await Promise.all([new TokenApi().start(), new JobIssuer().start()]);
    aud = await api.trust(issuer, { name: 'ci', role: 'deployer', stacks: ['shop'] });
  });
  afterEach(() => api.close().then(() => issuer.close()));

  const exchange = async (claims = {}) => api.exchange(await issuer.sign({ aud, ...claims }));
  const whoIs = ({ text }: { text: string }) =>
    api.call((JSON.parse(text) as { token: string }).token, 'GET /enxame/v1/whoami');

  it("gives the rule's rights for an hour, or until the rule is removed", async () => {
    const reply = await exchange();
    expect(JSON.parse((await whoIs(reply)).text)).to.deep.include({ role: 'deployer', stacks: ['shop'] });
    api.clockAheadMs = 3_601_000;
    expect((await whoIs(reply)).status).to.equal(401);
    api.clockAheadMs = 0;
    await api.local.call('DELETE', '/enxame/v1/logins/rules/ci');
    expect((await whoIs(reply)).status).to.equal(401);
  });

  for (const [claims, words] of [
    [{ aud: 'another' }, 'its audience must be enxame-'],
    [{ iss: 'https://id.example.test' }, 'no trust rule has its issuer'],
    [{ exp: 1_000 }, 'exp'],
    [{ exp: undefined }, 'exp'],
    [{ repository_id: '1234' }, 'no trust rule matches repository_id=1234'],
    [{ repository_id: ['123'] }, 'no trust rule matches'],
    [{ ref: 'refs/heads/main2' }, 'no trust rule matches'],
    [{ event_name: 'pull_request' }, 'no trust rule matches'],
    [{ event_name: 'pull_request_target' }, 'no trust rule matches'],
    [{ event_name: 'workflow_run' }, 'no trust rule matches'],
  ] as const)
    it(`is refused with ${Object.entries(claims).flat().map(String).join(' ')}`, async () => {
      const { status, text } = await exchange(claims);
      expect([status, text.includes(words)], text).to.deep.equal([401, true]);
    });

  it('gives a pull request only its previews', async () => {
    await api.trust(issuer, { role: 'deployer', previewsOf: ['shop'], claims: { repository_id: '123' } });
    const { text } = await whoIs(await exchange({ event_name: 'pull_request' }));
    expect(JSON.parse(text)).to.deep.include({ stacks: ['shop--*'] });
    expect((await exchange({ event_name: 'pull_request_target' })).status).to.equal(401);
  });

  it('works once, also for two requests at the same time', async () => {
    const jwt = await issuer.sign({ aud });
    const replies = await Promise.all([api.exchange(jwt), api.exchange(jwt)]);
    expect(replies.map(({ status }) => status).sort()).to.deep.equal([200, 401]);
    expect((await api.exchange(jwt)).text).to.include('used already');
  });

  it('follows a rotated key, and accepts no other signature', async () => {
    expect((await exchange()).status).to.equal(200);
    const old = await issuer.sign({ aud });
    issuer.rotateKey();
    await sleep(2_100);
    expect((await exchange()).status).to.equal(200);
    const unsigned = `${btoa('{"alg":"none"}').replaceAll('=', '')}.${old.split('.')[1]}.`;
    for (const jwt of [old, unsigned, await new JobIssuer().sign({ aud, iss: issuer.url }), 'text'])
      expect((await api.exchange(jwt)).status).to.equal(401);
  });

  it('has no rule that strangers could match', async () => {
    for (const [claims, words] of [
      [{ ref: 'refs/heads/main' }, 'must identify the repository'],
      [{ repository: 'shop/*', ref: 'refs/heads/main' }, 'only a ref may end in *'],
      [{ repository_id: '123' }, 'needs --ref'],
    ] as const)
      expect(await api.trust(issuer, { role: 'deployer', claims }).catch(String)).to.include(words);
  });
});
