import { expect } from 'chai';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HostResolvers, serversOf } from './host-resolvers.js';

describe("the machine's name servers", () => {
  const cases: [string, string, string, string[]][] = [
    [
      'all that are named',
      'nameserver 127.0.0.1\n nameserver 10.0.0.2\t# lan\n',
      '',
      ['127.0.0.1', '10.0.0.2'],
    ],
    ['of both families', 'nameserver fe80::1%eth0\nnameserver 10.0.0.2\n', '', ['fe80::1%eth0', '10.0.0.2']],
    ['behind a stub, too', 'nameserver 127.0.0.53\n', 'nameserver 10.0.0.3\n', ['127.0.0.53', '10.0.0.3']],
    [
      'no more than three',
      'nameserver 1.1.1.1\nnameserver 2.2.2.2\nnameserver 3.3.3.3\nnameserver 4.4.4.4',
      '',
      ['1.1.1.1', '2.2.2.2', '3.3.3.3'],
    ],
    ['none', '# nameserver 1.1.1.1\nsearch nameserver\n', '', []],
  ];
  for (const [name, own, resolved, expected] of cases)
    it(name, () => expect(serversOf([own, resolved])).to.deep.equal(expected));

  it('follow every kind of change to their file', () => {
    const folder = mkdtempSync(join(tmpdir(), 'enxame-resolvers-'));
    const file = join(folder, 'resolv.conf');
    let now = 0;
    const resolvers = new HostResolvers(() => now, [file]);
    const next = (): readonly string[] => {
      now += 1000;
      return resolvers.current();
    };
    try {
      expect(next()).to.deep.equal([]);
      writeFileSync(file, 'nameserver 10.0.0.2\n');
      expect(next()).to.deep.equal(['10.0.0.2']);
      writeFileSync(`${file}.new`, 'nameserver 10.0.0.3\n');
      renameSync(`${file}.new`, file);
      expect(next()).to.deep.equal(['10.0.0.3']);
      rmSync(file);
      expect(next()).to.deep.equal([]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
