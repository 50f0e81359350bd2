import { expect } from 'chai';
import { throttled } from './index.js';

const minuteMs = 60_000;

describe('a repeated log line', () => {
  let nowMs = 0;
  let lines: string[] = [];
  const log = throttled(
    (_level, message, { times = 1 } = {}) => lines.push(`${nowMs / minuteMs}: ${message} x${String(times)}`),
    () => nowMs,
  );
  beforeEach(() => {
    nowMs = 0;
    lines = [];
  });

  it('is written at once, then after pauses that double up to a quarter of an hour', () => {
    for (; nowMs < 70 * minuteMs; nowMs += minuteMs / 4) log('info', 'refused', { error: new Error('no') });
    expect(lines).to.deep.equal([
      '0: refused x1',
      '1: refused x4',
      '3: refused x8',
      '7: refused x16',
      '15: refused x32',
      '31: refused x64',
      '47: refused x64',
      '63: refused x64',
    ]);
  });

  it('is written at once if its error differs, or after a long silence', () => {
    log('info', 'away', { error: new Error('one') });
    log('info', 'away', { error: new Error('another') });
    log('info', 'away', { error: new Error('one') });
    expect(lines).to.have.length(2);
    nowMs = 17 * minuteMs;
    log('info', 'away', { error: new Error('one') });
    expect(lines.splice(2)).to.deep.equal(['17: away x1']);
    nowMs += minuteMs;
    log('info', 'away', { error: new Error('one') });
    expect(lines.splice(2)).to.deep.equal(['18: away x1']);
  });

  it('uses bounded memory, however many different lines there are', () => {
    for (let stranger = 0; stranger < 600; stranger++) log('info', `refused ${stranger}`);
    log('info', 'refused 0');
    log('info', 'refused 599');
    expect(lines).to.have.length(601);
  });
});
