import { expect } from 'chai';
import { LogPosition } from './log-position.js';

const at = (nanoseconds: number): string => `2026-01-01T00:00:07.${String(nanoseconds).padStart(9, '0')}Z`;
const since = (nanoseconds: number): string =>
  `${Date.UTC(2026, 0, 1, 0, 0, 7) / 1000}.${String(nanoseconds).padStart(9, '0')}`;

describe('LogPosition', () => {
  it('keeps the original query while nothing has been read', () => {
    const query = new URLSearchParams('follow=1&tail=3&since=5');
    expect(new LogPosition().continued(query).toString()).to.equal(query.toString());
  });

  it('resumes after the last line, and skips the lines with its timestamp that were already read', () => {
    const position = new LogPosition();
    for (const time of [1, 2, 2]) expect(position.take(at(time))).to.equal(true);
    const query = position.continued(new URLSearchParams('follow=1&tail=3&since=5'));
    expect(Object.fromEntries(query)).to.deep.equal({ follow: '1', since: since(2) });
    expect([2, 2, 2, 3, 3].map((time) => position.take(at(time)))).to.deep.equal([
      false,
      false,
      true,
      true,
      true,
    ]);
    expect(position.continued(query).get('since')).to.equal(since(3));
    expect([3, 3, 4].map((time) => position.take(at(time)))).to.deep.equal([false, false, true]);
  });
});
