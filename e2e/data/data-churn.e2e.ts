/** The short form of `npm run bench -- data`. */
import { expect } from 'chai';
import { churnData } from '../harness/data-churn.js';

describe('a project with a database and shared uploads', () => {
  it('loses nothing through renames, scaling, drains, moves and kills', async function () {
    this.timeout(900_000);
    const outcome = await churnData(1, 10, (line) => console.log(`      ${line}`));
    expect(outcome).to.deep.include({ lostRows: [], lostUploads: [] });
  });
});
