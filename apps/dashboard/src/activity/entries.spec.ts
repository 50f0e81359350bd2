import type { AuditEntry } from '#libs/api-client';
import { expect } from 'chai';
import { timeline, type Entry } from './entries.js';

describe('the timeline', () => {
  it('merges equal audit entries of one caller, and sorts them among the events', () => {
    const at = (minute: number): string => `2026-01-01T03:0${minute}:00Z`;
    const call = (minute: number, token: string, status: number) =>
      ({ time: at(minute), token, status, method: 'POST', path: '/build' }) as AuditEntry;
    const event = { time: at(3), firstTime: at(0), count: 9, level: 'info', message: 'It ran.' } as Entry;
    const entries = timeline(
      [event],
      [call(5, 'ci', 200), call(4, 'ci', 200), call(2, 'ana', 200), call(1, 'ana', 500)],
    );
    expect(
      entries.map(({ message, count, firstTime, level }) => [message, count, firstTime, level]),
    ).to.deep.equal([
      ['POST /build', 2, at(4), 'info'],
      ['It ran.', 9, at(0), 'info'],
      ['POST /build', 1, at(2), 'info'],
      ['POST /build, failed with status 500', 1, at(1), 'problem'],
    ]);
  });
});
