import type { Node, RevisionId, ServiceId } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import type { Demand } from './demand.js';
import { emptiestNodes } from './emptiest.js';
import { LoadOrder } from './load-order.js';
import { emptyLoad, recentFailuresMax, type NodeLoad } from './node-load.js';
import { rankNodes } from './ranking.js';

const service = 'web' as ServiceId;
const revision = 'web-1' as RevisionId;
const demand = { service: { id: service }, revision: { id: revision }, spreadOver: [] } as unknown as Demand;
const resources = { nanoCpus: 1, memoryBytes: 1 };
const nowMs = 1_000_000;

function loadOf(total: number, ofService: number, keepsFailing: boolean): NodeLoad {
  const load = emptyLoad({ description: { resources } } as Node);
  load.stayingTotal = total + ofService;
  if (ofService > 0) load.presentByService.set(service, ofService);
  if (keepsFailing) load.failuresAtMs.set(revision, Array<number>(recentFailuresMax).fill(nowMs));
  return load;
}

describe('the emptiest nodes', () => {
  it('match the result of ranking all nodes', () => {
    const node = fc.record({
      total: fc.nat(3),
      ofService: fc.constantFrom(0, 0, 0, 1, 2),
      keepsFailing: fc.constantFrom(false, false, false, true),
      accepts: fc.constantFrom(true, true, true, false),
    });
    let answers = 0;
    fc.assert(
      fc.property(
        fc.array(node, { minLength: 1, maxLength: 20 }),
        fc.integer({ min: 1, max: 8 }),
        (nodes, count) => {
          const loads = nodes.map(({ total, ofService, keepsFailing }) =>
            loadOf(total, ofService, keepsFailing),
          );
          const accepts = (load: NodeLoad): boolean => nodes[loads.indexOf(load)]!.accepts;
          const found = emptiestNodes(new LoadOrder(loads), { demand, nowMs, accepts }, count);
          if (found === undefined) return;
          answers++;
          const ranking = rankNodes({ demand, loads, nowMs, accepts, isNew: false });
          const ranked = found.map(() => {
            const best = ranking.best();
            ranking.placed(true);
            return best && loads.indexOf(best);
          });
          expect(found.map((load) => loads.indexOf(load))).to.deep.equal(ranked);
        },
      ),
    );
    expect(answers).to.be.above(10);
  });
});
