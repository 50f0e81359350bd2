import type { AppliedChange, ClusterView, ServiceId } from '#libs/model';
import { applyChanges, StoreState } from '#libs/store';
import { expect } from 'chai';
import fc from 'fast-check';
import { keyOf, type ItemKey } from './assignment-items.js';
import { Neighbours } from './neighbours.js';
import { NodeNeeds } from './node-needs.js';
import { firstChanges, neededBy, reach, services, step } from './testing/changing-cluster.js';
import { sharedItem, sharedItems } from './testing/example-cluster.js';

const noListener = { gained() {}, lost() {}, joined() {}, left() {}, single() {} };

function follow(needs: NodeNeeds, view: ClusterView, applied: readonly AppliedChange[]): void {
  for (const change of applied) {
    if (change.table === 'nodes') needs.node(change.before, change.after);
    if (change.table === 'tasks') needs.task(change.before, change.after, view);
    if (change.table === 'attachments') needs.attachment(change.before, change.after);
  }
  // The balance item of a service changes with its tasks and nodes, too.
  for (const id of services as ServiceId[]) {
    const item = sharedItem(view, 'balance', id);
    needs.service(id, item?.kind === 'balance' ? item : undefined);
  }
}

describe('the set of items that each node needs', () => {
  it('is the same whether computed incrementally or at once, by topic, by node and by item', () => {
    const number = fc.nat({ max: 11 });
    const steps = fc.array(fc.tuple(fc.nat({ max: 5 }), number, number, number), {
      maxLength: 60,
      size: 'max',
    });
    fc.assert(
      fc.property(steps, (drawn) => {
        const at = { index: 1, atMs: 1 };
        let view: StoreState = applyChanges(StoreState.empty(), firstChanges, at).state;
        const needs = new NodeNeeds(noListener, new Neighbours(reach));
        for (const network of view.networks.all()) needs.network(undefined, network);
        for (const [index, numbers] of drawn.entries()) {
          const changes = step(view, numbers);
          const { state, applied } = applyChanges(view, changes, { index: index + 2, atMs: index });
          view = state;
          follow(needs, view, applied);
          const keys = Array.from(sharedItems(view), keyOf);
          for (const { id: nodeId } of view.nodes.all()) {
            const expected = neededBy(view, nodeId);
            const topics = [...needs.topicsOf(nodeId)];
            const told = new Set<ItemKey>([
              ...topics.flatMap(
                (topic) => needs.contentsOf(topic) ?? keys.filter((key) => needs.isIn(topic, key)),
              ),
              ...needs.singlesOf(nodeId),
            ]);
            const known = keys.filter((key) => told.has(key));
            expect(known.sort(), nodeId).to.deep.equal([...expected].sort());
            for (const key of keys) {
              const isNeeded = expected.has(key);
              expect(needs.needs(nodeId, key), `${nodeId} ${key}`).to.equal(isNeeded);
              expect([...needs.nodesWith(key)].includes(nodeId), `${key} to ${nodeId}`).to.equal(isNeeded);
              const isOfTopic = topics.some((topic) => needs.isIn(topic, key));
              expect(isOfTopic || needs.singlesWith(key).includes(nodeId), `${key} for ${nodeId}`).to.equal(
                isNeeded,
              );
            }
          }
        }
      }),
      { seed: 11, numRuns: 40 },
    );
  });
});
