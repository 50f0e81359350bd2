import type { Cluster, HeldTls, Node, NodeId } from '#libs/model';
import { createRootCa, crossSign, wantedTls } from '#libs/pki';
import { expect } from 'chai';
import {
  isRotationComplete,
  nextRenewals,
  renewalsAtOnceMax,
  renewalTurnMsMax,
  shownTls,
} from './plan-rotation.js';

describe('planning a root CA rotation', () => {
  let cluster: Pick<Cluster, 'rootCa' | 'rootRotation'>;
  let old: HeldTls;
  let next: HeldTls;
  let done: HeldTls;

  before(async () => {
    const nowMs = Date.UTC(2030, 0, 1);
    const [rootCa, root] = [await createRootCa({ nowMs }), await createRootCa({ nowMs })];
    const rootRotation = { ...root, crossSignedPem: await crossSign({ by: rootCa, root, nowMs }) };
    cluster = { rootCa, rootRotation };
    old = wantedTls({ rootCa });
    next = wantedTls(cluster);
    done = wantedTls({ rootCa: rootRotation });
  });

  /**
   * `w` is a worker, and `m` a manager, which has a second certificate. Each certificate is old, new, or not reported
   * yet.
   */
  type Word =
    | 'w:old'
    | 'w:new'
    | 'w:none'
    | 'm:old/old'
    | 'm:new/old'
    | 'm:old/new'
    | 'm:new/new'
    | 'm:new/none';
  function node(word: Word, position: number): Pick<Node, 'id' | 'manager' | 'tls' | 'managerTls'> {
    const [kind, what = ''] = word.split(':');
    const [agent, manager] = what.split('/');
    const held = (name: string | undefined): HeldTls | undefined =>
      name === 'old' ? old : name === 'new' ? next : undefined;
    const [tls, managerTls] = [held(agent), held(manager)];
    return {
      id: `n${position}` as NodeId,
      ...(kind === 'm' ? { manager: { raftId: `r${position}`, address: 'a:1' } } : {}),
      ...(tls ? { tls } : {}),
      ...(managerTls ? { managerTls } : {}),
    };
  }

  /** Connected nodes that have not been asked to renew yet. */
  const told = (connected: number[]): Map<NodeId, number | undefined> =>
    new Map(connected.map((position) => [`n${position}` as NodeId, undefined]));

  const cases: [nodes: Word[], connected: number[], renew: number[], complete: boolean][] = [
    [['w:old', 'w:old'], [0, 1], [0, 1], false],
    [['w:new', 'w:old'], [0, 1], [1], false],
    // A node that is down keeps the rotation open, but does not delay the other nodes' renewals.
    [['w:old', 'w:old', 'w:new'], [1, 2], [1], false],
    [['w:new', 'w:old'], [0], [], false],
    // A node that has just joined has reported nothing yet.
    [['w:new', 'w:none'], [0, 1], [1], false],
    [['w:new', 'w:none'], [0], [], false],
    [['w:new', 'w:new'], [], [], true],
    // A manager node has two certificates, and the manager process renews its own without being asked.
    [['m:new/old', 'w:new'], [0, 1], [], false],
    [['m:old/new', 'w:new'], [0, 1], [0], false],
    [['m:new/none'], [0], [], false],
    [['m:new/new', 'w:new'], [0, 1], [], true],
  ];
  for (const [words, connected, renew, complete] of cases) {
    const of = connected.length === 0 ? 'none connected' : `${connected.join(', ')} connected`;
    it(`${words.join(' ')}, ${of}: renews ${renew.join(', ') || 'nobody'}${complete ? ', and ends' : ''}`, () => {
      const view = { cluster, nodes: words.map(node) };
      expect([...nextRenewals(view, told(connected))]).to.deep.equal(renew.map((position) => `n${position}`));
      expect(isRotationComplete(view)).to.equal(complete);
    });
  }

  it('ignores the old manager certificate of a demoted worker', () => {
    const was = { ...node('m:new/old', 0), manager: undefined as never };
    expect(isRotationComplete({ cluster, nodes: [was] })).to.equal(true);
  });

  it('completes nothing if no rotation is under way, but renews certificates from another root', () => {
    const view = { cluster: { rootCa: cluster.rootCa }, nodes: [node('w:new', 0), node('w:old', 1)] };
    expect(isRotationComplete(view)).to.equal(false);
    expect([...nextRenewals(view, told([0, 1]))]).to.deep.equal(['n0']);
  });

  it('limits the number of concurrent renewals', () => {
    const nodes = Array.from({ length: 100 }, (_, position) => node('w:old', position));
    const all = nodes.map((_, position) => position);
    const turn = nextRenewals({ cluster, nodes }, told(all));
    expect(turn.size).to.equal(renewalsAtOnceMax);
    // Nodes that were just asked keep their turns. A node that hangs frees its turn for the next node, but must still
    // renew.
    const during = new Map([...told(all), ...[...turn].map((id) => [id, renewalTurnMsMax - 1] as const)]);
    expect(nextRenewals({ cluster, nodes }, during)).to.deep.equal(turn);
    const [hangs] = turn;
    const later = nextRenewals({ cluster, nodes }, new Map([...during, [hangs!, renewalTurnMsMax]]));
    expect([...later]).to.deep.equal([...turn, `n${renewalsAtOnceMax}`]);
  });

  it("shows whichever of a manager's two certificates is behind", () => {
    const manager = { raftId: 'r', address: 'a:1' };
    expect(shownTls({ manager, tls: next, managerTls: old }, next)).to.deep.equal(old);
    expect(shownTls({ manager, tls: old, managerTls: next }, next)).to.deep.equal(old);
    expect(shownTls({ manager, tls: done, managerTls: next }, done)).to.deep.equal(next);
    expect(shownTls({ manager, tls: done, managerTls: done }, done)).to.deep.equal(done);
    expect(shownTls({ tls: next, managerTls: old }, next)).to.deep.equal(next);
    expect(shownTls({}, next)).to.equal(undefined);
  });
});
