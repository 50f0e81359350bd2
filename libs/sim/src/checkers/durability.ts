/**
 * Checks durability: the synced term, vote and entries survive every restart, and only synced entries reach the state
 * machine.
 */
import type { Command, Entry, MemberId, Recovered } from '#libs/raft';
import { termInOutline } from '#libs/raft/testing';
import type { Observed, Observer, Report } from './observer.js';

type Persist = Extract<Command, { kind: 'persist' }>;

interface Durable {
  term: number;
  votedFor: MemberId | undefined;
  /** Terms by index. */
  terms: Map<number, number>;
}

export class Durability implements Observer {
  readonly #durable = new Map<MemberId, Durable>();
  readonly #underWay = new Map<MemberId, Persist[]>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  stepped(member: Observed, commands: readonly Command[]): void {
    for (const command of commands) {
      if (command.kind === 'apply') this.#checkApplied(member, command.entries);
      if (command.kind !== 'persist') continue;
      const list = this.#underWay.get(member.id) ?? [];
      list.push(command);
      this.#underWay.set(member.id, list);
    }
  }

  #checkApplied(member: Observed, entries: readonly Entry[]): void {
    const terms = this.#durable.get(member.id)?.terms;
    const hasty = entries.find(({ index, term }) => terms?.get(index) !== term);
    if (hasty === undefined) return;
    this.#report(`durability: ${member.id} is to apply ${hasty.index} before it is on its disk`);
  }

  persisted(member: Observed, sequence: number): void {
    const list = this.#underWay.get(member.id) ?? [];
    const durable = this.#durable.get(member.id);
    while (durable !== undefined && list[0] !== undefined && list[0].sequence <= sequence) {
      fold(durable, list.shift() as Persist);
    }
  }

  recovered(member: Observed, recovered: Recovered): void {
    const { hardState, snapshot } = recovered;
    const before = this.#durable.get(member.id);
    // Writes that were pending at the crash may have replaced durable entries.
    const replacedFrom = Math.min(
      ...(this.#underWay.get(member.id) ?? []).map((write) =>
        write.snapshot === undefined ? (write.entries[0]?.index ?? Number.POSITIVE_INFINITY) : 0,
      ),
    );
    this.#underWay.set(member.id, []);
    const terms = termsOf(recovered);
    this.#durable.set(member.id, { term: hardState.term, votedFor: hardState.votedFor, terms });
    if (before === undefined) return;
    const isVoteKept =
      hardState.term > before.term ||
      (hardState.term === before.term &&
        (before.votedFor === undefined || hardState.votedFor === before.votedFor));
    if (!isVoteKept) {
      this.#report(
        `durability: ${member.id} came back with term ${hardState.term} and a vote for ${hardState.votedFor}, ` +
          `its disk had taken term ${before.term} and a vote for ${before.votedFor}`,
      );
    }
    const snapshotIndex = snapshot?.index ?? 0;
    // Skip the check if a leader's snapshot conflicts with the old log. The snapshot then reached the disk before the
    // core was told, and recovery was right to discard that log.
    const termAtSnapshot = before.terms.get(snapshotIndex);
    if (termAtSnapshot !== undefined && termAtSnapshot !== snapshot?.term) return;
    for (const [index, term] of before.terms) {
      if (index <= snapshotIndex || index >= replacedFrom || terms.get(index) === term) continue;
      this.#report(`durability: ${member.id} came back without entry ${index} of term ${term}`);
      return;
    }
  }
}

function termsOf({ outline, entries }: Recovered): Map<number, number> {
  const terms = new Map<number, number>();
  for (let index = outline?.first ?? 1; outline !== undefined && index <= outline.last; index++) {
    terms.set(index, termInOutline(outline, index) as number);
  }
  for (const { index, term } of entries) terms.set(index, term);
  return terms;
}

function fold(durable: Durable, { hardState, entries, snapshot }: Persist): void {
  durable.term = hardState.term;
  durable.votedFor = hardState.votedFor;
  if (snapshot !== undefined) durable.terms.clear();
  const first = entries[0]?.index;
  if (first === undefined) return;
  for (const index of durable.terms.keys()) if (index >= first) durable.terms.delete(index);
  for (const { index, term } of entries) durable.terms.set(index, term);
}
