import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect } from 'chai';
import { takeLock } from './process-lock.js';

describe('a process lock', () => {
  const name = `enxame-test-${process.pid}`;

  it('has one holder at a time', async () => {
    for (let round = 0; round < 2; round++) {
      const locks = await Promise.all([takeLock(name), takeLock(name)]);
      expect(locks.filter(Boolean)).to.have.length(1);
      expect(await takeLock(name)).to.equal(undefined);
      for (const lock of locks) await lock?.release();
    }
  });

  const addresses = { 20: `\0${name}`.padEnd(108, '\0'), 24: `\0${name}` };
  for (const [version, address] of Object.entries(addresses))
    it(`excludes a program that binds the address as Node.js ${version} does`, async () => {
      const other = createServer().listen(address);
      await once(other, 'listening');
      expect(await takeLock(name)).to.equal(undefined);
      await once(other.close(), 'close');

      const lock = await takeLock(name);
      const [error] = await once(other.listen(address), 'error');
      expect(error).to.include({ code: 'EADDRINUSE' });
      await lock?.release();
    });
});
