import { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import type { Terminal } from '../deploy/terminal.js';
import { awaitTurn, requireDeployments } from './deployments.js';

function refusalBy(status: number, answer: object): Promise<string | undefined> {
  const body = Readable.from([Buffer.from(JSON.stringify(answer))]);
  return requireDeployments(new ApiClient(() => Promise.resolve({ status, body }))).then(
    () => undefined,
    (error: Error) => error.message,
  );
}

describe('a deployment on an older cluster', () => {
  const needs = 'this command needs Enxame 0.7.0 or newer on every manager';
  const advice = `Run "enxame upgrade", or use the enxame command of the cluster's version`;
  const behind = (...managersBehind: string[]) => ({ items: [{ name: 'deployments', managersBehind }] });

  it('says what to upgrade', async () => {
    expect(await refusalBy(404, { message: 'page not found' })).to.equal(`${needs}. ${advice}`);
    expect(await refusalBy(200, { items: [] })).to.equal(`${needs}. ${advice}`);
    expect(await refusalBy(200, behind('m2', 'm3'))).to.equal(`${needs}, and m2, m3 are older. ${advice}`);
    expect(await refusalBy(200, behind())).to.equal(undefined);
  });
});

describe('the wait for a running deployment', () => {
  it('reports once that its site is down, and not for another stack', async () => {
    let polls = 0;
    const answer = (operation: string): object =>
      operation === 'getDeployment'
        ? { stack: 'shop', number: 2, state: ++polls < 6 ? 'running' : 'cancelled' }
        : {
            items: ['blog', 'shop'].map((name) => ({
              name,
              deployment: { number: 2, isFailing: name === 'blog' || polls >= 3 },
            })),
          };
    const api = { call: async (operation: string) => answer(operation) } as unknown as ApiClient;
    const reports: number[][] = [];
    const onFailing = async (number: number) => void reports.push([number, polls]);
    await awaitTurn(api, 'shop', { print() {} } as unknown as Terminal, { onFailing });
    expect(reports).to.deep.equal([[2, 3]]);
  });
});
