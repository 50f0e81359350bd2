/** Reading back entries that were evicted from memory. */
import { expect } from 'chai';
import { outlineOf } from './outline.js';
import { apply, entry, LoneCore, logOf } from './testing/lone-core.js';
import type { Command, Entry, MemberId } from './types.js';

const only = (commands: readonly Command[], ...kinds: Command['kind'][]): Command[] =>
  commands.filter(({ kind }) => kinds.includes(kind));

const load = (reader: MemberId, from: number, through: number): Command => ({
  kind: 'load',
  reader,
  from,
  through,
  bytesMax: 10,
  afterPersist: 0,
});

const loaded = (reader: MemberId, entries: readonly Entry[]) =>
  ({ kind: 'loaded', reader, entries }) as const;

const config = { appendBytesMax: 10, heldBytesMax: 1 };

describe('raft: entries that are only on disk', () => {
  it('are loaded for the state machine in batches, the next while the previous one is applied', () => {
    const log = logOf(1, 1, 1, 1, 1, 1, 1);
    const member = new LoneCore({ term: 1, log: [], outline: outlineOf(log), commit: 0, config });
    const heartbeat = { kind: 'heartbeat', term: 1, commit: 6, readSequence: 1 } as const;
    expect(only(member.receive('m2', heartbeat), 'load', 'apply')).to.deep.equal([load('m1', 1, 7)]);
    // A read is pending, so no second one is requested.
    expect(only(member.tick(), 'load')).to.deep.equal([]);
    expect(member.step(loaded('m1', log.slice(0, 3)))).to.deep.equal([
      apply(...log.slice(0, 3)),
      load('m1', 4, 7),
    ]);
    // Entries after the commit index are read, but not applied.
    expect(member.step(loaded('m1', log.slice(3)))).to.deep.equal([apply(...log.slice(3, 6))]);
  });

  it('are not loaded while the state machine lags, so that at most two batches are in memory', () => {
    const log = logOf(1, 1, 1, 1, 1, 1, 1, 1, 1);
    const member = new LoneCore({ term: 1, log: [], outline: outlineOf(log), config });
    member.receive('m2', { kind: 'heartbeat', term: 1, commit: 9, readSequence: 1 });
    member.step(loaded('m1', log.slice(0, 3)));
    expect(only(member.step(loaded('m1', log.slice(3, 6))), 'load')).to.deep.equal([]);
    expect(member.step({ kind: 'applied', index: 3 })).to.deep.equal([load('m1', 7, 9)]);
  });

  it('are loaded for a lagging member, and sent as they arrive', () => {
    const member = new LoneCore({ term: 1, log: logOf(1, 1, 1, 1), config });
    member.becomeLeader();
    const rejection = { accepted: false, rejectedPrev: 4, hintIndex: 0, hintTerm: 0 } as const;
    const asked = member.receive('m3', { kind: 'append-response', term: 2, result: rejection });
    expect(asked).to.deep.equal([load('m3', 1, 5)]);
    const entries = logOf(1, 1, 1);
    expect(member.step(loaded('m3', entries))).to.deep.equal([
      {
        kind: 'send',
        to: 'm3',
        message: { kind: 'append-request', term: 2, prevIndex: 0, prevTerm: 0, entries, commit: 0 },
        afterPersist: 0,
      },
    ]);
    expect(member.ack('m3', 3)).to.deep.equal([load('m3', 4, 5)]);
  });

  it('are requested again if they were replaced meanwhile', () => {
    const member = new LoneCore({ term: 1, log: [], outline: outlineOf(logOf(1, 1, 1)), config });
    member.receive('m2', { kind: 'heartbeat', term: 1, commit: 1, readSequence: 1 });
    const entries = [entry(2, 2), entry(3, 2)];
    member.receive('m3', { kind: 'append-request', term: 2, prevIndex: 1, prevTerm: 1, entries, commit: 3 });
    expect(only(member.sync(), 'load', 'apply')).to.deep.equal([]);
    expect(member.step(loaded('m1', logOf(1, 1, 1)))).to.deep.equal([apply(entry(1, 1)), load('m1', 2, 3)]);
    expect(member.step(loaded('m1', entries))).to.deep.equal([apply(...entries)]);
  });
});
