import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { checksPerRoundMax, PeerWatch, type ProbeResult } from './peer-watch.js';

/** Node `n0` is this one. A task's address is `NODE/NUMBER`. */
function programOf(nodes: number, tasksPerNode = 1): NetworkProgram {
  const endpoints = Array.from({ length: nodes * tasksPerNode }, (_, index) => ({
    nodeId: `n${index % nodes}`,
    networks: [{ networkId: 'front', address: `n${index % nodes}/${Math.floor(index / nodes)}` }],
  }));
  return { self: 'n0', peers: [], networks: [{ id: 'front' }], balance: [{ endpoints }] } as never;
}

describe('watching peers', () => {
  let watch: PeerWatch;
  let results: (address: string) => ProbeResult;
  let unanswered: string[];
  let probes: string[];
  let rounds: number;
  let verdicts: string[];

  function start(program: NetworkProgram): void {
    watch.follow(program);
    watch.start();
  }
  const until = (verdict: string): Promise<true> =>
    eventually(`"${verdict}" to be unreachable`, async () => verdicts.at(-1) === verdict || undefined);
  const moreProbes = (count: number): Promise<true> => {
    const wanted = probes.length + count;
    return eventually('probes', async () => probes.length >= wanted || undefined);
  };

  beforeEach(() => {
    [unanswered, probes, verdicts, rounds] = [[], [], [], 0];
    results = () => 'answered';
    // A check that is under way at `stop` still sends its probes, which must not count for the next test.
    const ownProbes = probes;
    watch = new PeerWatch({
      roundMs: 10,
      probe: async (address) => (ownProbes.push(address), results(address)),
      unanswered: async () => (rounds++, unanswered),
      changed: (unreachable) => verdicts.push([...unreachable].sort().join()),
      warn: () => undefined,
    });
  });
  afterEach(() => watch.stop());

  it('reports a node when it falls silent, and when it is back', async () => {
    results = (address) => (address.startsWith('n2') ? 'silent' : 'answered');
    start(programOf(3));
    await until('n2');
    results = () => 'answered';
    await until('');
    expect(verdicts).to.deep.equal(['n2', '']);
  });

  it('tolerates lost probes, and tasks that are gone while another answers', async () => {
    let count = 0;
    results = (address) => {
      if (address.startsWith('n1')) return ++count % 4 === 0 ? 'answered' : 'silent';
      return address === 'n2/0' || address === 'n2/1' ? 'absent' : 'answered';
    };
    start(programOf(3, 3));
    await moreProbes(60);
    expect(verdicts).to.deep.equal([]);
  });

  it('ignores the results when its own tasks are silent too', async () => {
    results = (address) => (address.startsWith('n0') ? 'answered' : 'silent');
    start(programOf(3));
    await until('n1,n2');
    results = () => 'silent';
    await until('');
  });

  it('forgets a node that has no endpoint any more', async () => {
    results = (address) => (address.startsWith('n2') ? 'silent' : 'answered');
    start(programOf(3));
    await until('n2');
    watch.follow(programOf(2));
    await until('');
  });

  it('sends as many probes among 10,000 nodes as among 32, and finds the one that clients wait for', async () => {
    results = (address) => (address === 'n9999/0' ? 'silent' : 'answered');
    start(programOf(10_000));
    await moreProbes(200);
    expect(probes.length).to.be.at.most(rounds * checksPerRoundMax);
    expect(new Set(probes).size).to.equal(probes.length);
    unanswered = ['n9999/0', 'n5000/0'];
    await until('n9999');
    expect(probes, 'its own turn').to.not.include('n9998/0');
    [unanswered, results] = [[], () => 'answered'];
    await until('');
    expect(probes, 'its own turn').to.not.include('n9998/0');
  });
});
