import { expect } from 'chai';
import { reportOf } from './self-test.js';

describe('the report of a cluster self-test', () => {
  const node = (number: number) => ({
    name: `m${number}`,
    address: `10.0.1.1${number}`,
    failures: [],
    steps: [],
  });

  it('says which steps were not tested, and why', () => {
    const steps = [
      { step: 'signal', result: 'passed' },
      { step: 'memory-limit', result: 'not-tested', reason: 'no controller' },
    ] as const;
    const nodes = [node(1), { ...node(2), steps: [...steps] }, { ...node(3), steps: [...steps] }];
    expect(reportOf({ nodes, nodesReady: 3 }, 'root').summary.slice(1)).to.deep.equal([
      'Not tested on m2 and m3: memory limits (no controller).',
    ]);
  });

  it('counts the nodes that are down as not tested', () => {
    const { summary } = reportOf({ nodes: [node(1)], nodesReady: 1, nodesNotReady: 2 }, 'root');
    expect(summary).to.include('Not tested: 2 nodes that the leader cannot reach.');
  });

  it('counts what passed, and names the step, the cause and the node of a failure', () => {
    const suspects = [{ reason: 'IP forwarding is off', command: 'sysctl -w net.ipv4.ip_forward=1' }];
    const nodes = [
      { ...node(1), reached: { from: 'm2', port: 32768 } },
      { ...node(2), reached: { from: 'm1', port: 32769, error: 'timed out' } },
      { ...node(3), failures: [{ step: 'outgoing' as const, error: 'timed out', suspects }] },
      { ...node(5), error: 'socket hang up' },
    ];
    const { summary, findings } = reportOf({ nodes, nodesReady: 50 }, 'ana');
    expect(summary).to.deep.equal([
      'Self-test passed on 2 of 4 nodes (sampled at random from 50 ready nodes). The test covers container startup, DNS, outgoing traffic and published ports.',
      'The published test port on 1 node was reachable from another node.',
    ]);
    expect(findings.map(({ kind, what }) => `${kind}: ${what}`)).to.deep.equal([
      'advice: A container on m1 cannot reach test port 32769, published on m2: timed out.',
      'wrong: Node m3 does not forward outgoing traffic of containers: timed out',
      'wrong: Node m5 did not finish its self-test: socket hang up',
    ]);
    expect(findings[1]).to.deep.include({
      details: ['Likely cause: IP forwarding is off.'],
      commands: ['ssh -t ana@10.0.1.13 sudo sysctl -w net.ipv4.ip_forward=1'],
    });
  });
});
