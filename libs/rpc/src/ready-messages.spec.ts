import { expect } from 'chai';
import { Assignment } from './generated/session.js';
import { putField, readyAssignment, readyMessage } from './ready-messages.js';

describe('ready messages', () => {
  it('match the generated encoder at the lengths where a varint grows by a byte', () => {
    for (const edge of [2 ** 7, 2 ** 14]) {
      for (let length = edge - 30; length <= edge; length++) {
        const item = { kind: 'task', id: 't1', json: 'ã'.padEnd(length, 'x') };
        const assignment = Assignment.decode(Buffer.alloc(0));
        assignment.put.push({ ...item, body: Buffer.from(item.json) });
        const generated = readyMessage({ body: { $case: 'assignment', assignment } });
        expect(readyAssignment([putField(item)]).bytes.toString('hex')).to.equal(
          generated.bytes.toString('hex'),
        );
      }
    }
  });
});
