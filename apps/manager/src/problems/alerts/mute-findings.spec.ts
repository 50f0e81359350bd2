import { formatSpan } from '#libs/model';
import { expect } from 'chai';
import { MemoryStore, smallCluster } from '../../api/testing/test-api.js';
import { everything, mutes } from './alert-tables.js';
import { muteFindings } from './mute-findings.js';

describe('mutes in the status', () => {
  it('are listed while they last, with the command that ends them', async () => {
    const store = new MemoryStore(await smallCluster());
    const ends = { [everything]: 7_200_000, shop_db: 7_200_000, over: 0 };
    await store.propose(
      Object.entries(ends).map(([id, untilMs]) => mutes.put({ id, untilMs, author: 'ann' })),
    );
    const left = formatSpan(7_200_000);
    expect(
      muteFindings(store.view(), 0).map(({ kind, what, commands }) => [kind, what, ...commands]),
    ).to.have.deep.members([
      ['advice', `All alerts are muted for another ${left}.`, 'enxame alert mute --off'],
      ['advice', `Alerts for shop_db are muted for another ${left}.`, 'enxame alert mute shop_db --off'],
    ]);
  });
});
