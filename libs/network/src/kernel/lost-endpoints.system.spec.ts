import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { LostEndpoints } from './lost-endpoints.js';

const address = '10.0.2.5';
const hourMs = 3_600_000;

/** `on`: the node whose endpoint has the address. `block`: the node that owns its block. */
function program({ on = '', b = 'up', block = 'b', attached = false } = {}): NetworkProgram {
  return {
    self: 'a',
    peers: [{ id: 'c' }, ...(b === 'removed' ? [] : [{ id: 'b', isDown: b === 'down' }])],
    networks: [{ id: 'front', blocks: { [block]: ['10.0.2.0/24'] } }],
    balance: [{ endpoints: on === '' ? [] : [{ nodeId: on, networks: [{ networkId: 'front', address }] }] }],
    attachments: attached ? [{ address }] : [],
  } as never;
}

describe('the address of an endpoint', () => {
  const down = program({ b: 'down' });
  const cases: [string, boolean, ...[NetworkProgram, atMs?: number][]][] = [
    ['left a node that is up', false, [program()]],
    ['is on a node that went down', true, [down]],
    ['is on a node that was removed', true, [program({ b: 'removed' })]],
    ['was draining when its node went down', true, [program()], [down, 60_000]],
    ['left long before its node went down', false, [program()], [program(), hourMs], [down, hourMs]],
    ['is on a node that has been down for hours', true, [down], [down, 3 * hourMs]],
    ['is on a node that came back', false, [down], [program()]],
    ['belongs to a task on another node now', false, [down], [program({ b: 'down', on: 'c' })]],
    ['belongs to a container now', false, [down], [program({ b: 'down', attached: true })]],
    ['is in the block of another node now', false, [down], [program({ b: 'down', block: 'c' })]],
  ];
  for (const [name, isLost, ...steps] of cases) {
    it(`is ${isLost ? 'lost' : 'not lost'} when it ${name}`, () => {
      const lost = new LostEndpoints();
      expect(lost.update(program({ on: 'b' }), 0)).to.deep.equal([]);
      const answers = steps.map(([next, atMs = 0]) => lost.update(next, atMs));
      expect(answers.at(-1)).to.deep.equal(isLost ? [address] : []);
    });
  }
});
