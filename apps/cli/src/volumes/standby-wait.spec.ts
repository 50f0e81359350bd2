import type { ApiClient } from '#libs/api-client';
import { expect } from 'chai';
import { awaitStandbys } from './standby-wait.js';

/** The last answer repeats. */
async function linesFor(waitMs: number, ...answers: object[]): Promise<string[]> {
  const call = async (): Promise<object> => {
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer instanceof Error) throw answer;
    return {
      standbys: [{ volumes: ['data'], node: 'n2', condition: 'ready', isCatchingUp: false, ...answer }],
    };
  };
  const lines: string[] = [];
  await awaitStandbys({ call } as unknown as ApiClient, ['data'], {
    print: (line) => lines.push(line),
    waitMs,
  });
  return lines;
}

describe('the wait for a standby after a restore', () => {
  const behind = { isCatchingUp: true };
  const waiting = 'Waiting for the standby, which cannot take over with this data yet.';

  it('ends when the standby has caught up', async () => {
    expect(await linesFor(60_000, behind, {})).to.deep.equal([
      waiting,
      'The standby of data on n2 is ready.',
    ]);
  });

  it('warns if the time runs out, also while no manager answers', async () => {
    for (const later of [behind, new Error('no leader')])
      expect(await linesFor(5, behind, later)).to.deep.equal([
        waiting,
        'Warning: the standby of data is not ready yet. See "enxame volume ls".',
      ]);
  });

  it('warns at once if waiting would not help', async () => {
    expect((await linesFor(60_000, { condition: 'failing', reason: 'node n2 is down' }))[0]).to.contain(
      'is not ready: node n2 is down',
    );
    expect((await linesFor(60_000, { isAutomatic: false }))[0]).to.contain('would not take over by itself');
  });

  it('ignores the standbys of other volumes', async () => {
    expect(await linesFor(60_000, { ...behind, volumes: ['other'] })).to.deep.equal([]);
  });

  it('does not take a missing answer for a ready standby', async () => {
    expect((await linesFor(5, new Error('no leader'))).join()).to.contain('could not check');
  });
});
