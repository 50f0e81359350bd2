import { expect } from 'chai';
import fc from 'fast-check';
import { TimeZone } from './time-zone.js';
import { parseZoneFile } from './zone-file.js';

const hourMs = 3_600_000;

/** A zone that is at UTC-8 until 1970, at UTC+1 until 1987, and follows the rule from then on. */
function zoneFile(rule: string): Buffer {
  const empty = Buffer.alloc(44);
  empty.write('TZif2');
  const header = Buffer.from(empty);
  header.writeUInt32BE(2, 32);
  header.writeUInt32BE(2, 36);
  const data = ['0000000000000000', '0000000020000000', '0100', 'ffff8f800000', '00000e100000'].join('');
  return Buffer.concat([empty, header, Buffer.from(data, 'hex'), Buffer.from(`\n${rule}\n`)]);
}

describe("the machine's time zone files", () => {
  afterEach(() => TimeZone.useDatabase(() => undefined));

  it('take precedence over the built-in data, also after an update, unless they are damaged', () => {
    const zone = TimeZone.named('america/vancouver');
    let file = zoneFile('MST7');
    TimeZone.useDatabase((name) => (name === 'America/Vancouver' ? file : undefined));
    const hoursIn = (year: number) => zone.offsetMs(Date.UTC(year, 0, 15)) / hourMs;
    expect([1960, 1980, 2020].map(hoursIn)).to.deep.equal([-8, 1, -7]);
    file = file.subarray(0, -1);
    expect(hoursIn(2020)).to.equal(-8);
  });

  for (const [name, rule] of Object.entries({
    'Europe/Dublin': 'IST-1GMT0,M10.5.0,M3.5.0/1',
    'America/Nuuk': '<-02>2<-01>,M3.5.0/-1,M10.5.0/0',
    'Australia/Lord_Howe': '<+1030>-10:30<+11>-11,M10.1.0,M4.1.0',
  })) {
    it(`agree with the built-in data on the rule of ${name}`, () => {
      const offsets = parseZoneFile(zoneFile(rule))!;
      for (let atMs = Date.UTC(2025, 2, 25); atMs < Date.UTC(2025, 10); atMs += hourMs)
        expect(offsets(atMs)).to.equal(TimeZone.named(name).offsetMs(atMs));
    });
  }

  it('give a number or are ignored, however they are damaged', () => {
    const property = fc.property(fc.nat(145), fc.nat(255), fc.nat(400), (at, byte, length) => {
      const file = zoneFile('WET0WEST,M3.5.0/1,M10.5.0');
      file[at] = byte;
      return Number.isFinite(parseZoneFile(file.subarray(0, length))?.(Date.UTC(2027, 0)) ?? 0);
    });
    fc.assert(property, { seed: 1, numRuns: 1_000 });
  });
});
