import { expect } from 'chai';
import fc from 'fast-check';
import type { BalanceItem, NetworkItem } from './assignment.js';
import type { NodeId, ServiceId, TaskId } from './ids.js';
import { changeOf, withChange } from './item-change.js';

const taskIds = fc.uniqueArray(fc.nat({ max: 20 }), { size: 'max', maxLength: 15 });

function balance(tasks: readonly number[], slot = 1): BalanceItem {
  return {
    kind: 'balance',
    id: 's' as ServiceId,
    name: 'web',
    endpoint: { mode: 'vip', virtualIps: [], ports: [] },
    aliases: {},
    endpoints: [...tasks]
      .sort((a, b) => a - b)
      .map((task) => ({
        taskId: `t${String(task).padStart(2, '0')}` as TaskId,
        nodeId: 'n' as NodeId,
        slot: task % 4 === 0 ? slot : 1,
        networks: [],
      })),
  };
}

function draining(tasks: readonly number[], slot = 1): BalanceItem {
  const inactive = balance(tasks.filter((task) => task % 7 === slot).map((task) => task + 50)).endpoints;
  return { ...balance(tasks), ...(inactive.length > 0 && { inactive }) };
}

function network(nodes: readonly number[], part = 1): NetworkItem {
  const blocks = Object.fromEntries(
    nodes.map((node) => [`n${node}`, [`10.0.${node}.0/${node % 4 === 0 ? 24 + part : 24}`]]),
  );
  return { kind: 'network', id: 'x', name: 'x', subnet: '10.0.0.0/16', blocks } as unknown as NetworkItem;
}

describe('item changes', () => {
  it('turn the earlier item into the later one, also when applied twice', () => {
    let told = 0;
    fc.assert(
      fc.property(taskIds, taskIds, fc.nat({ max: 2 }), (before, after, part) => {
        for (const itemOf of [balance, draining, network]) {
          const [earlier, later] = [
            itemOf(before),
            itemOf([...new Set([...before.slice(1), ...after.slice(0, 3)])], part),
          ];
          const change = changeOf(earlier, later);
          if (change === undefined) continue;
          told++;
          const once = withChange(earlier, change);
          expect(once).to.deep.equal(later);
          expect(withChange(once, change)).to.deep.equal(later);
        }
      }),
      { seed: 3, numRuns: 300 },
    );
    expect(told).to.be.above(100);
  });

  it('are not produced if most of the list or another field changed', () => {
    expect(changeOf(balance([1, 2]), balance([3, 4]))).to.equal(undefined);
    expect(changeOf(balance([1, 2, 3]), { ...balance([1, 2, 3, 4]), name: 'other' })).to.equal(undefined);
  });

  it('are rejected for an unknown item', () => {
    const change = changeOf(balance([1, 2, 3]), balance([1, 2, 3, 4]))!;
    expect(() => withChange(undefined, change)).to.throw('received a change for unknown service s');
  });
});
