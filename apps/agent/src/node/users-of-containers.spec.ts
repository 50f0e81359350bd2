import { expect } from 'chai';
import { usersOfContainers, usersOfNode } from './users-of-containers.js';

const files: Record<string, string> = {
  '/etc/passwd':
    'root:x:0:0::/root:/bin/sh\ndockremap:x:990:991::/:/bin/false\nana:x:1000:1000::/home/ana:/bin/sh\n',
  '/etc/group': 'root:x:0:\ndockremap:x:991:\nstaff:x:50:\n',
  '/etc/subuid': 'dockremap:100000:65536\n1000:200000:10\n',
  '/etc/subgid': 'dockremap:100000:65536\nstaff:300000:10\nana:400000:10\n',
};

describe('usernsRemap', () => {
  const first = (remap: string): number[] => {
    const { uids, gids } = usersOfContainers(remap, (file) => files[file] ?? '');
    return [uids[0]?.first ?? 0, gids[0]?.first ?? 0];
  };

  it("accepts dockerd's forms, or an explicit ID range", () => {
    expect(first('default')).to.deep.equal([100_000, 100_000]);
    expect(first('990:991')).to.deep.equal([100_000, 100_000]);
    expect(first('ana')).to.deep.equal([200_000, 400_000]);
    expect(first('1000:50')).to.deep.equal([200_000, 300_000]);
    expect(first('500000-565535')).to.deep.equal([500_000, 500_000]);
    expect(() => first('eva')).to.throw('user namespace: /etc/subuid has no line for eva');
    expect(() => first('5-4')).to.throw('invalid ID range in 5-4');
    expect(() => first('0-65535')).to.throw('invalid ID range in 0-65535');
  });

  it('may give each container its own range from a pool', () => {
    const read = (file: string): string => files[file] ?? '';
    const withPool = (file: string): string => `${read(file)}containers:700000:65536\n`;
    const range = (first: number): object => ({
      uids: [{ first, count: 65_536 }],
      gids: [{ first, count: 65_536 }],
    });
    expect(usersOfNode({}, read)).to.deep.equal({});
    expect(usersOfNode({ usernsRemap: 'auto' }, withPool)).to.deep.equal({
      userNamespace: 'own',
      userPool: range(700_000),
    });
    expect(usersOfNode({ usernsPool: '800000-865535' }, withPool)).to.deep.equal({
      userPool: range(800_000),
    });
    expect(usersOfNode({ usernsRemap: 'default' }, read)).to.deep.equal({ userNamespace: range(100_000) });
  });
});
