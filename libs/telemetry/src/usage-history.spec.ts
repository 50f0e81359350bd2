import { expect } from 'chai';
import type { Usage } from '#libs/model';
import { UsageHistory } from './usage-history.js';

const start = 1_800_000_000_000;
const cpu = (millicores: number): Usage => [millicores, 1024, 0, 0];
const cpus = (points: { usage: Usage }[]): number[] => points.map(({ usage }) => usage[0]);

describe('usage history', () => {
  it('keeps an hour at 10 s and a day at one minute', () => {
    const history = new UsageHistory(1);
    const steps = 2 * 24 * 360;
    for (let step = 0; step < steps; step++)
      history.record(start + step * 10_000, [['a', cpu((step % 6) * 2)]]);
    const nowMs = start + (steps - 1) * 10_000;
    const [hour, day] = [history.read('a', 'hour', nowMs), history.read('a', 'day', nowMs)];
    expect([hour.length, day.length]).to.deep.equal([360, 1440]);
    expect(hour.at(-1)).to.deep.equal({ atMs: nowMs, usage: cpu(10) });
    expect(hour[0]).to.deep.equal({ atMs: nowMs - 359 * 10_000, usage: cpu(0) });
    expect(new Set(cpus(day))).to.deep.equal(new Set([5]));
  });

  it('leaves out steps without data, and what is older than the range', () => {
    const history = new UsageHistory(2);
    for (const step of [0, 1, 300, 361]) history.record(start + step * 10_000, [['a', cpu(step)]]);
    expect(cpus(history.read('a', 'hour', start + 3_610_000))).to.deep.equal([300, 361]);
    expect(cpus(history.read('a', 'hour', start + 7_000_000))).to.deep.equal([361]);
  });

  it('starts again when the clock is set back', () => {
    const history = new UsageHistory(1);
    history.record(start + 600_000, [['a', cpu(1)]]);
    history.record(start, [['a', cpu(2)]]);
    expect(history.read('a', 'hour', start)).to.deep.equal([{ atMs: start, usage: cpu(2) }]);
  });

  it('at its limit, makes room for a subject that someone reads and drops idle ones', () => {
    const history = new UsageHistory(2);
    const all = ['a', 'b', 'c'].map((subject) => [subject, cpu(1)] as const);
    history.record(start, all);
    expect(history.read('a', 'hour', start)).to.have.length(1);
    expect(history.read('c', 'hour', start)).to.have.length(0);
    history.record(start + 10_000, all);
    expect(['a', 'c'].map((subject) => history.read(subject, 'hour', start + 10_000).length)).to.deep.equal([
      2, 1,
    ]);
    history.record(start + 700_000, [['d', cpu(1)]]);
    expect(history.read('d', 'hour', start + 700_000)).to.have.length(1);
  });
});
