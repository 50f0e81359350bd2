import { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { Readable } from 'node:stream';
import { requireDeployments } from './deployments.js';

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
