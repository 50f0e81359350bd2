import { expect } from 'chai';
import fc from 'fast-check';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { sshUrlOf } from './machines/docker-context.js';
import { explainLoginFailure, hostOf, skipLoginOutput, startMarker } from './ssh.js';

describe('ssh', () => {
  it('returns exactly what the script printed, whatever a login script printed and however it is split', async () => {
    const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => Buffer.from(array));
    const outputs = fc.oneof(bytes, fc.constant(Buffer.from(startMarker)));
    const property = fc.asyncProperty(
      bytes,
      outputs,
      fc.integer({ min: 1, max: 50 }),
      async (noise, output, size) => {
        const all = Buffer.concat([noise, Buffer.from(startMarker), output]);
        const chunks = Array.from({ length: Math.ceil(all.length / size) }, (_, index) =>
          all.subarray(index * size, (index + 1) * size),
        );
        const result = await skipLoginOutput(Readable.from(chunks));
        if (!('output' in result)) throw new Error('the marker was not found');
        expect([await buffer(result.output), result.isNoisy]).to.deep.equal([output, noise.length > 0]);
      },
    );
    await fc.assert(property, { seed: 1 });
  });

  it('reports what a login printed when the script never started', async () => {
    const result = await skipLoginOutput(
      Readable.from([Buffer.from('This account is currently not available.\n')]),
    );
    expect('loginOutput' in result && explainLoginFailure('www@m1', result.loginOutput, 1)).to.equal(
      'cannot log in to www@m1: This account is currently not available.',
    );
  });

  const addresses: [typed: string, url: string, args: string[]][] = [
    ['m1', 'ssh://m1', ['--', 'm1']],
    ['ana@fd00::1', 'ssh://ana@[fd00::1]', ['--', 'ana@fd00::1']],
    ['ssh://ana@m1:2222/run/enxame/docker.sock', 'ssh://ana@m1:2222', ['-p', '2222', '--', 'ana@m1']],
  ];
  for (const [typed, url, args] of addresses) {
    it(`reads the address ${typed}`, () => {
      expect([sshUrlOf(typed), hostOf(new URL(url))]).to.deep.equal([url, args]);
    });
  }
});
