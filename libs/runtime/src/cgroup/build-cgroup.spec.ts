import { expect } from 'chai';
import { buildLimitsOf, buildMemoryOf } from './build-cgroup.js';

describe('the limits of builds', () => {
  it('leave a fifth of the available memory, but allow a small build on a full node', () => {
    expect(buildMemoryOf('MemFree:  5 kB\nMemAvailable:    1000000 kB\n')).to.equal(819_200_000);
    expect(buildMemoryOf('MemAvailable: 1000 kB\n')).to.equal(256 * 1024 ** 2);
  });

  it('go to the files of cgroup v2, or of the v1 controllers that the node has', () => {
    expect(buildLimitsOf({ version: 2, root: '/c' }, '/builds', 5)).to.deep.equal([
      ['/c/builds/cpu.weight', 10],
      ['/c/builds/memory.max', 5],
    ]);
    expect(buildLimitsOf({ version: 1, mounts: { cpu: '/cpu' } }, '/builds', 5)).to.deep.equal([
      ['/cpu/builds/cpu.shares', 102],
    ]);
  });
});
