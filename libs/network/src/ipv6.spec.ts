import { expect } from 'chai';
import { formatIpv6, formatIpv6Prefix, ipv6Overlap, parseIpv6, parseIpv6Prefix } from './ipv6.js';
import { chooseIpv6Subnet } from './kernel/local-ipv6.js';

describe('IPv6 addresses', () => {
  const written: [text: string, canonical: string | undefined][] = [
    ['fd00:0077:0:0::0005', 'fd00:77::5'],
    ['::', '::'],
    ['::1', '::1'],
    ['FE80::', 'fe80::'],
    ['2001:db8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
    ['1:0:0:4:0:0:0:8', '1:0:0:4::8'],
    ['1:0:3:4:5:6:7:8', '1:0:3:4:5:6:7:8'],
    ['10:0:0:0:0:0:0:100', '10::100'],
    ['1:2:3:4:5:6:7::', '1:2:3:4:5:6:7:0'],
    ['1:2:3:4:5:6:7', undefined],
    ['1:2:3:4:5:6:7:8::', undefined],
    ['1::2::3', undefined],
    [':1:2:3:4:5:6:7', undefined],
    ['fd00::g', undefined],
    ['10.0.0.1', undefined],
    ['', undefined],
  ];
  for (const [text, canonical] of written) {
    it(`${text || 'nothing'} is ${canonical ?? 'none'}`, () => {
      const value = parseIpv6(text);
      expect(value === undefined ? undefined : formatIpv6(value)).to.equal(canonical);
    });
  }

  it('have prefixes without host bits', () => {
    const prefix = parseIpv6Prefix('fd00:77::5/64')!;
    expect(formatIpv6Prefix(prefix)).to.equal('fd00:77::/64');
    for (const text of ['fd00::', 'fd00::/129', 'fd00::/', 'fd00::/64/1', '10.0.0.0/8'])
      expect(parseIpv6Prefix(text), text).to.equal(undefined);
    const overlaps = (other: string): boolean => ipv6Overlap(prefix, parseIpv6Prefix(other)!);
    expect(['fd00::/16', 'fd00:77::8000/113', 'fd00:77:0:1::/64', '::/0'].map(overlaps)).to.deep.equal([
      true,
      true,
      false,
      true,
    ]);
  });

  it('accept a requested subnet, or report why not', () => {
    const taken = ['fd00:77::/64', 'fe80::/64'].map((text) => parseIpv6Prefix(text)!);
    const choose = (wanted: string) => (): string => chooseIpv6Subnet(wanted, taken, 'node');
    expect(choose('fd00:78::1/64')()).to.equal('fd00:78::/64');
    expect(choose('fd00:77::/80')).to.throw('Pool overlaps with other one on this address space');
    expect(choose('fe80::/64')).to.throw('link-local subnets are not implemented yet');
    expect(choose('fd00::')).to.throw('not an IPv6 CIDR');
  });
});
