import type { BalanceItem, NodeId, ServiceId } from '#libs/model';
import { expect } from 'chai';
import { ClosedEntries, pathsStayMs } from './closed-entries.js';
import { Neighbours } from './neighbours.js';
import { NodeNeeds } from './node-needs.js';

const web = 'web' as ServiceId;
const item = {
  kind: 'balance',
  id: web,
  endpoint: { mode: 'vip', virtualIps: [], ports: [] },
  aliases: {},
  endpoints: [{ taskId: 't0', nodeId: 'n0', networks: [{ networkId: 'back', address: '10.0.0.1' }] }],
} as unknown as BalanceItem;
const ignore = (): void => undefined;

describe('the path from a node without tasks to a service', () => {
  for (const [change, next, isRouted] of [
    ['loses its route', item, false],
    ['is removed', undefined, true],
  ] as const)
    for (const [isInUse, stayMs] of [
      [false, pathsStayMs.min],
      [true, pathsStayMs.max],
    ] as const)
      it(`stays for ${stayMs} ms if that ${change} and its task is ${isInUse ? 'in use' : 'idle'}`, () => {
        const listener = { gained: ignore, lost: ignore, joined: ignore, left: ignore, single: ignore };
        const [entries, needs] = [new ClosedEntries(), new NodeNeeds(listener, new Neighbours())];
        const hasPath = (nowMs: number, balance: BalanceItem | undefined, hasRoute: boolean): boolean => {
          entries.takeUnused(nowMs, () => isInUse);
          needs.service(web, balance, hasRoute, entries.follow(web, balance, hasRoute, nowMs));
          return needs.needs('far' as NodeId, 'network:back');
        };
        expect(hasPath(0, item, true)).to.equal(true);
        const later = [0, stayMs - 1, stayMs, stayMs + 1].map((nowMs) => hasPath(nowMs, next, isRouted));
        expect(later).to.deep.equal([true, true, false, false]);
      });
});
