import { expect } from 'chai';
import { loopsScreen } from './loops.js';

describe('enxame debug loops', () => {
  it("shows each loop's last run, its cause and its error", () => {
    const shown = loopsScreen([
      {
        name: 'services and tasks',
        state: 'idle',
        runs: 812,
        failures: 0,
        last: { cause: 'the cluster changed', agoMs: 3_400, tookMs: 2 },
      },
      {
        name: 'task statuses',
        state: 'resting',
        runs: 7,
        failures: 3,
        last: { cause: 'status reported', agoMs: 2_100, tookMs: 11.7, error: 'no quorum' },
      },
      { name: 'attachments', state: 'idle', runs: 0, failures: 0 },
    ]);
    expect(shown).to.deep.equal([
      'LOOP                 STATE     RUNS   FAILED   LAST RUN        TOOK    CAUSE                 ERROR',
      'services and tasks   idle      812    0        3 seconds ago   2 ms    the cluster changed   -',
      'task statuses        resting   7      3        2 seconds ago   12 ms   status reported       no quorum',
      'attachments          idle      0      0        -               -       -                     -',
    ]);
  });

  it('points to the leader when run on another manager', () => {
    const off = { name: 'attachments', state: 'off', runs: 4, failures: 0 } as const;
    expect(loopsScreen([off])).to.deep.equal([
      'This manager is not the leader. `docker node ls` shows the leader.',
    ]);
  });
});
