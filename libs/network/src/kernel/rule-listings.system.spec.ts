import { expect } from 'chai';
import { mustRun } from './command.js';
import { portsProgram } from './testing/test-world.js';

/** Lists the tables of a new network namespace twice, adds one, and lists them again. */
async function listAroundChange(reader: string): Promise<unknown> {
  const script = `
    import { execFileSync } from 'node:child_process';
    const listings = new (await import(process.argv[1])).RuleListings(process.argv[2]);
    const list = () => listings.list('nft', ['list', 'tables']);
    const isKept = (await list()) === (await list());
    execFileSync('nft', ['add table ip added']);
    console.log(JSON.stringify({ isKept, after: (await list()).stdout }));`;
  const url = new URL('./rule-listings.js', import.meta.url).href;
  const node = [process.execPath, '--input-type=module', '-e', script];
  return JSON.parse(await mustRun('unshare', ['--net', ...node, url, reader]));
}

describe('listings of nftables rules', () => {
  it('are kept until the rules change', async () => {
    expect(await listAroundChange(portsProgram)).to.deep.equal({ isKept: true, after: 'table ip added\n' });
  });

  for (const reader of ['/bin/false', '/missing'])
    it(`are not kept if the reader fails: ${reader}`, async () => {
      expect(await listAroundChange(reader)).to.deep.equal({ isKept: false, after: 'table ip added\n' });
    });
});
