import { isEnxameError } from '#libs/model';
import { expect } from 'chai';
import type { Input, Membership } from '../core/types.js';
import type { PeerMessage } from '../contract.js';
import { defaultLimits } from '../contract.js';
import { Calls, type CallsDependencies } from './calls.js';

/** A fake member whose core and leader the test controls. */
class Host implements CallsDependencies {
  readonly id = 'a';
  readonly limits = defaultLimits;
  readonly steps: Input[] = [];
  readonly sent: PeerMessage[] = [];
  leading: 'self' | 'b' | undefined = 'self';
  isLate = false;

  step(input: Input): void {
    this.steps.push(input);
  }
  send(_to: string, message: PeerMessage): void {
    this.sent.push(message);
  }
  leader(): 'self' | 'b' | undefined {
    return this.leading;
  }
  membership(): Membership {
    return { voters: ['a', 'b'], outgoing: [], learners: [], learnersNext: [], autoLeave: false };
  }
  isMembershipLate(): boolean {
    return this.isLate;
  }
  appliedIndex(): number {
    return 0;
  }
  isRemoved(): boolean {
    return false;
  }
  peers(): [] {
    return [];
  }
  failure(): undefined {
    return undefined;
  }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('raft driver: a retried membership change', () => {
  let host: Host;
  let calls: Calls;
  let result: Promise<string>;

  beforeEach(() => {
    host = new Host();
    calls = new Calls(host);
  });

  function ask(): void {
    result = calls.changeMembership([{ kind: 'add-learner', id: 'c' }]).then(
      () => 'done',
      (error: unknown) => (isEnxameError(error) ? error.code : 'internal'),
    );
  }
  const refuse = (reason: 'membership-invalid' | 'not-leader'): void => {
    const last = host.steps.at(-1) as Extract<Input, { kind: 'propose-membership' }>;
    calls.refused({ kind: 'refused', ref: last.ref, reason } as Parameters<Calls['refused']>[0]);
  };
  const place = (): void => {
    const last = host.steps.at(-1) as Extract<Input, { kind: 'propose-membership' }>;
    calls.placed(last.ref, 7);
  };
  async function tick(): Promise<void> {
    await settled();
    calls.tick();
    await settled();
  }
  const answer = (code: 'not-manager' | 'unavailable' | 'failed-precondition'): void => {
    const last = host.sent.at(-1) as Extract<PeerMessage, { kind: 'call' }>;
    calls.answered({ kind: 'answer', ref: last.ref, error: { code, message: 'words' } });
  };

  it('waits until the previous change is applied, because that may remove the same member', async () => {
    host.isLate = true;
    ask();
    await tick();
    expect(host.steps).to.deep.equal([]);
    host.isLate = false;
    await tick();
    expect(host.steps).to.have.length(1);
  });

  it('fails with the refusal if no attempt reached the log', async () => {
    ask();
    refuse('not-leader');
    await tick();
    refuse('membership-invalid');
    expect(await result).to.equal('failed-precondition');
  });

  it('fails as unavailable if it is refused after an attempt reached the log', async () => {
    ask();
    place();
    calls.leaderChanged();
    await tick();
    refuse('membership-invalid');
    expect(await result).to.equal('unavailable');
  });

  it('fails with the refusal if the earlier attempt went to a member that was not the leader', async () => {
    host.leading = 'b';
    ask();
    answer('not-manager');
    await tick();
    answer('failed-precondition');
    expect(await result).to.equal('failed-precondition');
  });

  for (const [what, lose] of [
    ['says that it does not know', () => answer('unavailable')],
    ['is not the leader any more', () => calls.leaderChanged()],
    [
      'never answers',
      () => {
        for (let ticks = 0; ticks <= defaultLimits.callRetryTicks; ticks++) calls.tick();
      },
    ],
  ] as [string, () => void][]) {
    it(`fails as unavailable if the retry is refused after the first leader ${what}`, async () => {
      host.leading = 'b';
      ask();
      lose();
      await tick();
      expect(host.sent).to.have.length(2);
      answer('failed-precondition');
      expect(await result).to.equal('unavailable');
    });
  }

  it('tells another member whether its change was started', async () => {
    const call = { kind: 'change-membership' as const, changes: [{ kind: 'add-learner' as const, id: 'c' }] };
    for (const [begin, code] of [
      [() => refuse('not-leader'), 'not-manager'],
      [() => (place(), calls.leaderChanged()), 'unavailable'],
      [() => refuse('membership-invalid'), 'failed-precondition'],
    ] as const) {
      const called = calls.called('b', 1, call);
      begin();
      await called;
      expect(host.sent.at(-1)).to.have.nested.property('error.code', code);
    }
  });
});

describe('raft driver: a leadership transfer', () => {
  it('is not restarted when a proposal is refused meanwhile', async () => {
    const host = new Host();
    const calls = new Calls(host);
    const transferred = calls.transferLeadership('b');
    await settled();
    const { ref } = host.steps[0] as Extract<Input, { kind: 'transfer' }>;
    calls.refused({ kind: 'refused', ref: 1, reason: 'transferring', afterPersist: 0 });
    calls.transferEnded(ref, 'aborted');
    expect(await Promise.race([transferred.catch(String), settled()])).to.include('transfer timed out');
  });
});
