import { isEnxameError } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { parseSchedule } from './expression.js';
import { latestTime, listTimes, nextTime } from './times.js';

describe('cron expressions', () => {
  // 1 January 2026 is a Thursday.
  const cases: [expression: string, from: string, times: string][] = [
    ['30 3 * * *', '2026-01-01T03:30:00Z', '01-02T03:30:00 01-03T03:30:00'],
    ['*/20 * * * * *', '2026-01-01T00:00:30.5Z', '01-01T00:00:40 01-01T00:01:00'],
    ['50/5 * ? * *', '2026-01-01', '01-01T00:50:00 01-01T00:55:00 01-01T01:50:00'],
    [' "0 9-17/8  * JAN,jul Mon-tue," ', '2026-01-01', '01-05T09:00:00 01-05T17:00:00 01-06T09:00:00'],
    ['0 0 3 * mon', '2026-01-01', '01-03T00:00:00 01-05T00:00:00'],
    ['0 0 */10 * mon', '2026-01-01', '01-05T00:00:00 01-11T00:00:00'],
    ['0 0 */1 * mon', '2026-01-01', '01-05T00:00:00 01-12T00:00:00'],
    ['0 0 31 * *', '2026-01-31', '03-31T00:00:00 05-31T00:00:00'],
    ['0 0 * * 7', '2026-01-01', '01-04T00:00:00 01-11T00:00:00'],
    ['0 0 * * 6-7', '2026-01-01', '01-03T00:00:00 01-04T00:00:00 01-10T00:00:00'],
    ['0 0 * January Saturday-sun', '2026-01-01', '01-03T00:00:00 01-04T00:00:00 01-10T00:00:00'],
    ['0 0 * * 1/2', '2026-01-01', '01-02T00:00:00 01-05T00:00:00'],
    ['@weekly', '2026-01-01T01:00+01:00', '01-04T00:00:00 01-11T00:00:00'],
    ['@every 1h30m', '2026-01-01 00:00:07', '01-01T01:30:07 01-01T03:00:07'],
    ['TZ=Asia/Kathmandu @midnight', '2026-01-01', '01-01T18:15:00'],
    // 02:00 becomes 03:00 on 8 March, and 01:00 comes twice on 1 November.
    ['CRON_TZ=America/New_York 30 2 * * *', '2026-03-07', '03-07T07:30:00 03-08T07:30:00 03-09T06:30:00'],
    [
      'CRON_TZ=America/New_York 15,45 2,3 * * *',
      '2026-03-08',
      '03-08T07:15:00 03-08T07:45:00 03-09T06:15:00',
    ],
    ['CRON_TZ=America/New_York 30 1 * * *', '2026-11-01', '11-01T05:30:00 11-02T06:30:00'],
    ['CRON_TZ=America/New_York 30 1 * * *', '2026-11-01T06:10Z', '11-02T06:30:00'],
    [
      'CRON_TZ=America/New_York */30 * * * *',
      '2026-11-01T05:00Z',
      '11-01T05:30:00 11-01T06:00:00 11-01T06:30:00 11-01T07:00:00',
    ],
    [
      'CRON_TZ=America/New_York 30 * * * *',
      '2026-03-08T06:00Z',
      '03-08T06:30:00 03-08T07:30:00 03-08T08:30:00',
    ],
    // Midnight does not exist in Santiago on 6 September. Lord Howe changes by half an hour.
    ['CRON_TZ=America/Santiago @daily', '2026-09-05T12:00Z', '09-06T04:00:00 09-07T03:00:00'],
    ['CRON_TZ=Australia/Lord_Howe 15 2 * * *', '2026-10-03', '10-03T15:45:00 10-04T15:15:00'],
  ];
  for (const [expression, from, times] of cases) {
    it(`${expression} after ${from}`, () => {
      const expected = times.split(' ').map((time) => `2026-${time}Z`);
      expect(listTimes({ expression, from, count: expected.length }, 0)).to.deep.equal(expected);
    });
  }

  it('finds a leap day eight years ahead', () => {
    expect(listTimes({ expression: '0 0 29 2 *', from: '2096-03-01', count: 1 }, 0)).to.deep.equal([
      '2104-02-29T00:00:00Z',
    ]);
  });

  it('are refused with the reason', () => {
    const refused = {
      '': 'but found 0',
      '* * * * * * *': 'but found 7',
      '@reboot': 'use --mode replicated-job',
      '* * * * 8': 'invalid day of week "8": it must be from 0 to 7 or from sun to sat',
      '* * L * *': 'invalid day of month "L"',
      '* * * * 1#2': 'invalid day of week "1#2"',
      '* 22-2 * * *': 'cannot wrap around',
      '*/0 * * * *': 'the step must be at least 1',
      ', * * * *': 'invalid minute ","',
      '0 0 30 2 *': 'the day of month does not exist in any of the selected months',
      '@dayly': 'did you mean @daily?',
      '@every 500ms': 'from 1s',
      'TZ=Mars/Olympus @daily': 'unknown time zone',
    };
    for (const [text, reason] of Object.entries(refused))
      expect(() => parseSchedule(text), text).to.throw(reason);
    for (const from of ['tomorrow', '2026-02-30', '2026-01-01T25:00Z'])
      expect(() => listTimes({ expression: '@daily', from }, 0)).to.throw('invalid time');
  });

  const field = fc.constantFrom(
    '*',
    '*',
    '?',
    '1',
    '2',
    '0,30',
    '*/7',
    '1-3',
    '2/20',
    '6',
    'feb',
    'x',
    '9-1',
    '-',
    '1/',
  );
  const zone = fc.constantFrom(
    'UTC',
    'Europe/Lisbon',
    'America/Santiago',
    'Australia/Lord_Howe',
    'Antarctica/Troll',
  );
  const nearChange = fc
    .tuple(
      fc.constantFrom('2026-03-29', '2026-10-25', '2026-04-05', '2026-09-06', '2026-10-04'),
      fc.integer({ min: -1e8, max: 1e8 }),
    )
    .map(([day, ms]) => Date.parse(day) + ms);

  it('give the same times from any starting point, or a user error', () => {
    let parsed = 0;
    const property = fc.property(
      fc.array(field, { minLength: 2, maxLength: 3 }),
      zone,
      nearChange,
      (fields, name, fromMs) => {
        let schedule;
        try {
          schedule = parseSchedule([...fields, '*', '*', '*'].slice(0, 5).join(' '), name);
        } catch (error) {
          return isEnxameError(error);
        }
        parsed++;
        const first = nextTime(schedule, fromMs);
        const second = nextTime(schedule, first);
        expect(fromMs < first && first < second).to.equal(true);
        expect(nextTime(schedule, first - 1)).to.equal(first);
        expect(nextTime(schedule, (first + second) / 2)).to.equal(second);
        return latestTime(schedule, fromMs, second - 1) === first;
      },
    );
    fc.assert(property, { seed: 1, numRuns: 400 });
    expect(parsed).to.be.above(50);
  });
});
