import { expect } from 'chai';
import type { ClusterView } from '#libs/model';
import { gatewaysToAwait } from './preflight.js';

function node(address: string, ports: number[] | undefined, more: { state?: string; label?: string } = {}) {
  return {
    spec: { Labels: more.label === undefined ? {} : { 'enxame.gateway': more.label } },
    status: { address, state: more.state ?? 'ready' },
    description: { gateway: ports && { ports } },
  };
}

describe('the gateways that must answer a challenge before the CA is asked', () => {
  it('include those that are still starting, but none that cannot answer', () => {
    const nodes = [
      node('listening', [80, 443]),
      node('starting', undefined),
      node('port 80 taken', [443]),
      node('down', [80, 443], { state: 'down' }),
      node('no gateway', undefined, { label: 'false' }),
    ];
    const view = { nodes: { all: () => nodes } } as unknown as ClusterView;
    expect(gatewaysToAwait(view, 80)).to.deep.equal(['listening', 'starting']);
  });
});
