import { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import { printSuccess } from './result.js';

async function printed(stack: string, gateway: object): Promise<string[]> {
  const items = [{ stack: 'shop', service: 'shop_web', state: 'open', urls: ['https://a.test'], errors: [] }];
  const body = Readable.from([Buffer.from(JSON.stringify({ items, problems: [], ...gateway }))]);
  const lines: string[] = [];
  const add = (...more: string[]): void => void lines.push(...more);
  const deployment = { stack, kind: 'deploy', state: 'succeeded', steps: [], notes: [] };
  const api = new ApiClient(() => Promise.resolve({ status: 200, body }));
  await printSuccess(api, deployment as never, String, { print: add, warn: add } as never);
  return lines;
}

describe('the result of a deployment that succeeded', () => {
  const problems = [{ message: 'port 443 is in use', nodes: ['n1'] }];
  const doubtful = 'shop is up, but the gateway has a problem and may not serve: https://a.test';

  it('promises an address only if the gateway has no problem', async () => {
    expect(await printed('shop', {})).to.deep.equal(['shop is up: https://a.test']);
    expect(await printed('shop', { problems })).to.deep.equal([
      'the gateway has a problem on n1: port 443 is in use',
      doubtful,
    ]);
    expect(await printed('shop', { hasHiddenProblems: true })).to.deep.equal([
      'the gateway has a problem. Ask an admin to run "enxame status"',
      doubtful,
    ]);
  });

  it('does not mention the gateway for a stack without routes', async () => {
    expect(await printed('blog', { problems })).to.deep.equal(['blog is up']);
  });
});
