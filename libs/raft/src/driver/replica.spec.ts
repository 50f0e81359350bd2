import { expect } from 'chai';
import { votersOnly } from '../core/membership/membership.js';
import type { SnapshotMeta } from '../core/types.js';
import { encodeHead, Replica } from './replica.js';
import { SessionTable } from './sessions/session-table.js';

const metaAt = (index: number, ...voters: string[]): SnapshotMeta => ({
  index,
  term: 1,
  membership: votersOnly(voters),
});

describe('raft: the replica of a lagging member', () => {
  it('does not treat a member as removed because only the older of two snapshots lacks it', () => {
    const [older, newer] = [metaAt(8, 'a', 'b'), metaAt(16, 'a', 'b', 'c')];
    const memberships: string[] = [];
    const replica = new Replica({
      stateMachine: {
        apply: () => null,
        advance: () => undefined,
        snapshot: () => [],
        restore: () => [],
      },
      limits: { applySliceEntries: 10, applySliceBytes: 1000 },
      soon: (callback) => callback(),
      newestSnapshot: () => ({
        meta: newer,
        chunks: [encodeHead({ sessions: new SessionTable(), removed: [] })],
      }),
      applied: () => undefined,
      advanced: () => undefined,
      membershipChanged: ({ voters }) => memberships.push(voters.join('')),
      restored: () => undefined,
      fail: (error) => {
        throw error;
      },
    });
    for (const snapshot of [older, newer]) {
      const { index, membership } = snapshot;
      replica.add({ kind: 'install-snapshot', snapshot, afterPersist: 0 });
      replica.add({ kind: 'membership-changed', index, membership, afterPersist: 0 });
    }
    replica.drain();
    expect(replica.isRemoved('c')).to.equal(false);
    expect(replica.lastApplied.index).to.equal(16);
    expect(new Set(memberships)).to.deep.equal(new Set(['abc']));
  });

  it('loads a snapshot one step per event loop turn, however often it is woken', () => {
    const meta = metaAt(8, 'a', 'b');
    const turns: (() => void)[] = [];
    const log: string[] = [];
    const replica = new Replica({
      stateMachine: {
        apply: ({ index }) => log.push(`applied ${index}`),
        advance: (index) => log.push(`advanced to ${index}`),
        snapshot: () => [],
        *restore(chunks) {
          for (const chunk of chunks) yield log.push(`took ${Buffer.from(chunk).toString()}`);
        },
      },
      limits: { applySliceEntries: 10, applySliceBytes: 1000 },
      soon: (callback) => turns.push(callback),
      newestSnapshot: () => ({
        meta,
        chunks: [
          encodeHead({ sessions: new SessionTable(), removed: [] }),
          ...['one', 'two', 'three'].map((text) => Buffer.from(text)),
        ],
      }),
      applied: () => undefined,
      advanced: (index) => log.push(`all through ${index}`),
      membershipChanged: () => undefined,
      restored: () => undefined,
      fail: (error) => {
        throw error;
      },
    });
    replica.add({ kind: 'install-snapshot', snapshot: meta, afterPersist: 0 });
    const entry = { kind: 'noop' as const, index: 9, term: 1, data: Buffer.of() };
    replica.add({ kind: 'apply', entries: [entry], afterPersist: 0 });
    replica.drain();
    replica.drain();
    expect([replica.lastApplied.index, turns.length]).to.deep.equal([0, 1]);
    for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) {
      log.push('turn');
      turn();
    }
    expect(log).to.deep.equal([
      'took one',
      'took two',
      'turn',
      'took three',
      'turn',
      'all through 8',
      'advanced to 9',
      'all through 9',
    ]);
  });
});
