import type { Change, NetworkId, NodeId, RevisionId, ServiceId, TaskId } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { CanonicalWriter } from './canonical-json.js';
import { decodeSnapshot, encodeSnapshot } from './snapshot.js';
import type { StoreState } from './state.js';
import { viewOf, withChanges } from './view.js';

const networkId = 'n1' as NetworkId;
const nodeIds = ['node-a', 'node-b', 'node-c'] as NodeId[];
const serviceIds = ['web', 'db'] as ServiceId[];

function task(number: number): Change {
  const object = {
    id: `task-${number}` as TaskId,
    serviceId: serviceIds[number % 2]!,
    revisionId: 'r1' as RevisionId,
    slot: number,
    nodeId: nodeIds[number % 3]!,
    // Not in the order of the ids.
    networks: [{ networkId, address: `10.0.${(number * 7) % 5}.${(number * 31) % 251}` }],
    desiredState: 'running',
    cause: 'create',
    status: { state: number % 10 === 0 ? 'pending' : 'running', atMs: 1, message: '' },
  } as const;
  return { op: 'put', table: 'tasks', object: { ...object, networks: [...object.networks] } };
}

/** Returns the result of a query on every index. */
function found(view: StoreState): unknown {
  return {
    services: serviceIds.map((id) => view.tasksOfService(id)),
    nodes: nodeIds.map((id) => view.tasksOfNode(id)),
    counts: view.taskCounts,
    waiting: view.waitingTasks(),
    holders: view.addressHolders(networkId, '10.0.1.0', '10.0.3.255'),
    all: [...view.tasks.all()],
  };
}

describe('store: a state from its snapshot', () => {
  it('gives the same query results as before, also after further changes', () => {
    const tasks = Array.from({ length: 500 }, (_, number) => task(number));
    const view = withChanges(viewOf({}), tasks, { index: 7, atMs: 1 });
    const again = decodeSnapshot(encodeSnapshot(view));
    expect(found(again)).to.deep.equal(found(view));
    const changes: Change[] = [
      task(1000),
      { op: 'delete', table: 'tasks', id: 'task-77' as TaskId },
      { op: 'patch', table: 'tasks', id: 'task-78' as TaskId, fields: { nodeId: nodeIds[1]! } },
    ];
    const at = { index: 8, atMs: 2 };
    expect(found(withChanges(again, changes, at))).to.deep.equal(found(withChanges(view, changes, at)));
    expect(found(again)).to.deep.equal(found(view));
  });
});

function canonicalJson(value: unknown): string {
  const writer = new CanonicalWriter();
  writer.line(value);
  return writer.take().toString().trimEnd();
}

describe('store: canonical JSON', () => {
  const cases: [string, unknown, string][] = [
    [
      'names in ascending order, at every depth',
      { b: [{ d: 1, c: 2 }], a: null },
      '{"a":null,"b":[{"c":2,"d":1}]}',
    ],
    ['numbers as names by their digits', { 9: 'x', 10: 'y' }, '{"10":"y","9":"x"}'],
    [
      'nothing for what is undefined, null for it in a list',
      { a: undefined, b: [undefined, 1] },
      '{"b":[null,1]}',
    ],
    [
      'numbers',
      [0, -0, 9, 10, -1, 0.5, 1e12, 2 ** 53 - 3, 1e21],
      '[0,0,9,10,-1,0.5,1000000000000,9007199254740989,1e+21]',
    ],
    ['empty things', { a: [], b: {}, c: '' }, '{"a":[],"b":{},"c":""}'],
  ];
  for (const [what, value, text] of cases) {
    it(`writes ${what}`, () => {
      expect(canonicalJson(value)).to.equal(text);
    });
  }

  it('parses to the same value as the output of JSON.stringify', () => {
    fc.assert(
      fc.property(fc.array(fc.jsonValue({ stringUnit: 'binary' }), { size: 'medium' }), (value) => {
        expect(JSON.parse(canonicalJson(value))).to.deep.equal(JSON.parse(JSON.stringify(value)));
      }),
      { seed: 4 },
    );
  });

  it('escapes every character in values and keys as JSON.stringify does', () => {
    for (let code = 0; code < 0x300; code++) {
      const text = `a${String.fromCharCode(code)}b`;
      expect(canonicalJson({ [text]: text })).to.equal(JSON.stringify({ [text]: text }));
    }
    const other = '\u2028 \ud800 \u{1f600}';
    expect(canonicalJson(other)).to.equal(JSON.stringify(other));
    expect(canonicalJson(JSON.parse('{"__proto__":{"b":1,"a":2}}'))).to.equal('{"__proto__":{"a":2,"b":1}}');
  });
});
