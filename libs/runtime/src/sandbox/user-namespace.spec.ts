import { expect } from 'chai';
import { withUsers, type UsersOfNode } from '../container/choose-users.js';
import type { ContainerConfig } from '../contract.js';
import { ownUsers } from './own-users.js';
import { idInContainer, idOnNode, mapLines, subordinateIds, type UserNamespace } from './user-namespace.js';

const ranges = [
  { first: 100, count: 10 },
  { first: 500, count: 5 },
];
const users = { uids: ranges, gids: ranges };

describe('ids of a user namespace', () => {
  it('map through the ranges in order, in both directions', () => {
    expect(mapLines(ranges)).to.equal('0 100 10\n10 500 5\n');
    const pairs: [number, number | undefined][] = [
      [0, 100],
      [9, 109],
      [10, 500],
      [14, 504],
      [15, undefined],
      [-1, undefined],
    ];
    for (const [inside, outside] of pairs) {
      expect(idOnNode(ranges, inside)).to.equal(outside);
      if (outside !== undefined) expect(idInContainer(ranges, outside)).to.equal(inside);
    }
    for (const nobody of [0, 99, 110, 505]) expect(idInContainer(ranges, nobody)).to.equal(undefined);
  });

  it('come from the lines of /etc/subuid, by name or number', () => {
    const text =
      'ana:100000:65536\n# none\n1001:200000:10\nana:300000:5\nbroken:x:1\nroot:0:10\nlast:4294967290:10\n';
    const of = (...names: string[]): unknown => subordinateIds(text, { file: '/etc/subuid', names });
    expect(of('ana', '1000')).to.deep.equal([
      { first: 100_000, count: 65_536 },
      { first: 300_000, count: 5 },
    ]);
    expect(of('eva', '1001')).to.deep.equal([{ first: 200_000, count: 10 }]);
    expect(() => of('broken')).to.throw('/etc/subuid has no line for broken');
    // The node's root must never be mapped into a container.
    expect(() => of('root')).to.throw('/etc/subuid: start 0');
    expect(() => of('last')).to.throw('/etc/subuid: start 4294967290');
  });

  it('are chosen when a container is made', () => {
    const config = (change: object): ContainerConfig =>
      ({ security: { privileged: false }, network: { mode: 'none' }, ...change }) as ContainerConfig;
    const node: UsersOfNode = {
      usual: users,
      pool: { uids: [{ first: 1_000, count: 20 }], gids: [{ first: 1_000, count: 20 }] },
      taken: () => [],
      peer: (id) => config(String(id) === 'mapped' ? { userNamespace: users } : {}),
    };
    const chosen = (change: object, of = node): unknown => withUsers(config(change), of).userNamespace;
    const privileged = { security: { privileged: true } };
    const plain: UsersOfNode = { ...node, usual: undefined };
    expect(chosen({})).to.equal(users);
    expect(withUsers(config(privileged), plain)).to.deep.equal(config(privileged));
    expect(chosen({ namespaces: { user: 'host' }, ...privileged })).to.equal(undefined);
    expect(chosen({ namespaces: { network: { container: 'mapped' } } })).to.equal(users);
    expect(chosen({ namespaces: { ipc: { container: 'plain' } } })).to.equal(undefined);
    expect(() => chosen(privileged)).to.throw('privileged mode is incompatible with user namespaces');
    expect(() => chosen({ network: { mode: 'host' } })).to.throw("cannot share the host's network namespace");
    expect(() => chosen({ namespaces: { pid: 'host' } })).to.throw('cannot share the host PID namespace');
    const own = { user: { count: 5 } };
    const first = { first: 1_000, count: 5 };
    expect(chosen({ namespaces: own }, plain)).to.deep.equal({ uids: [first], gids: [first] });
    expect(chosen({ namespaces: { ...own, pid: { container: 'mapped' } } }, plain)).to.equal(users);
    expect(() => chosen({ namespaces: { ...own, pid: { container: 'plain' } } }, plain)).to.throw(
      'this container uses a user namespace, and the other one does not',
    );
    expect(() => chosen({}, { ...node, usual: 'own' })).to.throw('no free range of 65536 IDs');
  });
});

describe('IDs that are exclusive to one container', () => {
  const range = (first: number, count: number): { first: number; count: number } => ({ first, count });
  const both = (...ranges: { first: number; count: number }[]): UserNamespace => ({
    uids: ranges,
    gids: ranges,
  });
  const pool = both(range(100, 30), range(500, 50));

  it('are the lowest free contiguous range', () => {
    const takenAndFirst: [UserNamespace[], number][] = [
      [[], 100],
      [[both(range(100, 10))], 110],
      [[both(range(110, 10)), both(range(100, 10))], 120],
      [[both(range(110, 10))], 100],
      [[both(range(105, 10))], 115],
      [[both(range(90, 35))], 500],
      [[both(range(100, 30)), both(range(505, 10))], 515],
      [[both(range(0, 50))], 100],
    ];
    for (const [taken, first] of takenAndFirst)
      expect(ownUsers({ count: 10 }, pool, taken)).to.deep.equal(both(range(first, 10)));
    expect(() => ownUsers({ count: 51 }, pool, [])).to.throw('no free range of 51 IDs');
    expect(() => ownUsers({ count: 31 }, pool, [both(range(520, 1))])).to.throw('no free range of 31 IDs');
  });

  it('can include explicit mappings to IDs of the node', () => {
    const uids = [
      { inside: 7, outside: 1_000, count: 2 },
      { inside: 0, outside: 105, count: 1 },
    ];
    expect(ownUsers({ count: 10, uids }, pool, [])).to.deep.equal({
      uids: [range(105, 1), range(106, 6), range(1_000, 2), range(112, 1)],
      gids: [range(100, 10)],
    });
    const refused = (inside: number, outside: number, count: number): Chai.Assertion =>
      expect(() => ownUsers({ count: 10, gids: [...uids, { inside, outside, count }] }, pool, [])).to.throw(
        'user namespace:',
      );
    refused(8, 2_000, 1);
    refused(9, 2_000, 2);
    refused(3, 0, 1);
  });
});
