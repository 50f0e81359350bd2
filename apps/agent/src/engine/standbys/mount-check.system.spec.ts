import { expect } from 'chai';
import { statSync } from 'node:fs';
import { mountCheck } from './mount-check.js';

describe("the check of a volume's options on a standby's node", () => {
  const check = (options: Record<string, string>, existing?: object) =>
    mountCheck({ get: () => existing as never })({ name: 'share', options }, true);
  const overlay = (lower: string) => ({ type: 'overlay', device: 'overlay', o: `lowerdir=/etc:${lower}` });

  it('mounts it, and leaves nothing behind', async () => {
    const { dev } = statSync('/run');
    expect(await check(overlay('/usr'))).to.equal(undefined);
    expect(statSync('/run').dev).to.equal(dev);
    expect(await check(overlay('/absent')))
      .to.include('cannot mount volume share')
      .and.not.include('/run');
  });

  it('goes by the volume that exists', async () => {
    const existing = { name: 'share', options: overlay('/absent') };
    expect(await check({}, existing)).to.include('/absent');
    expect(await check(overlay('/usr'), existing)).to.include('different options');
  });

  it('does not touch a disk', async () => {
    expect(await check({ type: 'ext4', device: '/dev/absent' })).to.equal(undefined);
  });
});
