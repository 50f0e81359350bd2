import { emptyTraffic, observe, type RevisionTraffic } from '#libs/model';
import { expect } from 'chai';
import { judge } from './verdict.js';

function traffic(errors: number, requests: number, secondsOf = (_at: number) => 0.003): RevisionTraffic {
  const { latency } = emptyTraffic();
  for (let at = 0; at < requests; at++) observe(latency, secondsOf(at));
  return { requests, errors, latency };
}

describe('the verdict on a new version', () => {
  const slow = (share: number) => (at: number) => (at % 100 < 100 * share ? 0.4 : 0.003);
  const little = 'too-little-traffic';
  const cases: [string, RevisionTraffic, RevisionTraffic, during: string, end: string][] = [
    ['no requests', traffic(0, 0), traffic(0, 0), little, little],
    ['one failed request', traffic(0, 9), traffic(1, 1), little, little],
    ['every request fails', traffic(0, 45), traffic(5, 5), 'fail', 'fail'],
    ['only errors, and nothing to compare with', traffic(0, 0), traffic(5, 5), 'fail', 'fail'],
    ['some errors, and nothing to compare with', traffic(0, 0), traffic(200, 400), 'fail', 'fail'],
    ['one old error excuses nothing', traffic(1, 1), traffic(200, 400), little, little],
    ['both versions only fail', traffic(2700, 2700), traffic(300, 300), little, little],
    ['both versions fail', traffic(900, 2700), traffic(100, 300), 'pass', 'pass'],
    ['299 good requests', traffic(0, 2700), traffic(0, 299), little, little],
    ['errors within the margin', traffic(0, 90_000), traffic(90, 10_000), 'pass', 'pass'],
    ['errors above it that may be chance', traffic(0, 2700), traffic(6, 300), little, little],
    ['errors above it that are not', traffic(0, 2700), traffic(10, 300), little, 'fail'],
    ['every page is missing', traffic(0, 90), { ...traffic(0, 10), missing: 10 }, little, little],
    ['every response is slow', traffic(0, 270), traffic(0, 30, slow(1)), 'fail', 'fail'],
    ['a quarter is slow', traffic(0, 2700), traffic(0, 300, slow(0.25)), 'pass', 'fail'],
    ['both versions are slow', traffic(0, 2700, slow(0.5)), traffic(0, 300, slow(1)), 'pass', 'pass'],
    ['slower, but under 100 ms', traffic(0, 2700), traffic(0, 300, () => 0.08), 'pass', 'pass'],
  ];
  for (const [name, old, newer, during, end] of cases) {
    it(`is ${during} during a step and ${end} at its end: ${name}`, () => {
      const verdictAt = (moment: 'during' | 'end') => judge({ old, new: newer }, 0.01, moment).verdict;
      expect([verdictAt('during'), verdictAt('end')]).to.deep.equal([during, end]);
    });
  }

  it('includes the figures in its reason', () => {
    expect(judge({ old: traffic(0, 270), new: traffic(0, 30, slow(1)) }, 0.01, 'end').reason).to.equal(
      'slow responses: 30 of 30 requests (100%) took over 100 ms on the new version, 0 of 270 on the old',
    );
  });
});
