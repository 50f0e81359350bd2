import { prunableBy } from '#libs/docker-api';
import { expect } from 'chai';
import { pruneClusterNetworks, type CallCluster } from './network-prune.js';

const nowMs = Date.parse('2026-01-01T12:00:00Z');

function shown(name: string, change: object = {}): object {
  return {
    Id: `id-${name}`,
    Name: name,
    Created: '2026-01-01T10:00:00.000000000Z',
    Ingress: false,
    Labels: {},
    ...change,
  };
}

describe('docker network prune', () => {
  it('also removes cluster networks, except ingress and those that turn out to be in use', async () => {
    const asked: string[] = [];
    const call: CallCluster = (method, path) => {
      asked.push(`${method} ${path.split('?')[0]}`);
      const networks = [
        shown('ingress', { Ingress: true }),
        shown('unused'),
        shown('taken'),
        shown('young', { Created: '2026-01-01T11:59:00Z' }),
      ];
      if (method === 'GET') return Promise.resolve({ status: 200, body: networks });
      return Promise.resolve({ status: path.endsWith('taken') ? 400 : 204, body: undefined });
    };
    const prunable = prunableBy(new Map([['until', ['1h']]]), nowMs);
    expect(await pruneClusterNetworks(call, prunable)).to.deep.equal(['unused']);
    expect(asked).to.deep.equal([
      'GET /networks',
      'GET /services',
      'DELETE /networks/id-unused',
      'DELETE /networks/id-taken',
    ]);
  });
});
