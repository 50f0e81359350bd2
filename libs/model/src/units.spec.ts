import { expect } from 'chai';
import fc from 'fast-check';
import { formatBytes, formatDuration, parseBytes, parseDurationMs } from './units.js';

describe('units', () => {
  it('reads durations', () => {
    const valid = ['0', '250ms', '1.5s', ' 1h30m ', '2d'];
    expect(valid.map(parseDurationMs)).to.deep.equal([0, 250, 1_500, 5_400_000, 172_800_000]);
    for (const text of ['', '5', '5 m', '-1s', '1x']) expect(parseDurationMs(text), text).to.equal(undefined);
  });

  it('reads every duration that it prints', () => {
    fc.assert(
      fc.property(fc.nat(), (ms) => parseDurationMs(formatDuration(ms)) === ms),
      { seed: 1 },
    );
  });

  it('reads sizes', () => {
    expect(['100', '2k', ' 1.5 MiB', '1GB'].map(parseBytes)).to.deep.equal([100, 2_048, 1_572_864, 2 ** 30]);
    for (const text of ['', 'm', '-1k', '1,5g', '1x']) expect(parseBytes(text), text).to.equal(undefined);
  });

  it('prints sizes with at most three digits', () => {
    expect([0, 999, 999_999, 1_234e6].map(formatBytes)).to.deep.equal(['0 B', '999 B', '1 MB', '1.23 GB']);
    fc.assert(
      fc.property(fc.nat(), (bytes) => /^[\d.]{1,4} [kMG]?B$/.test(formatBytes(bytes))),
      { seed: 1 },
    );
  });
});
