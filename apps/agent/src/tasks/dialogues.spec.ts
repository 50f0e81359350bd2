import type { ServerSocket } from '#libs/network';
import { expect } from 'chai';
import { Dialogues } from './dialogues.js';

/** Segments received and sent, and for how long the connection has been silent. */
type Counts = [received: number, sent: number, idleMs?: number];

const look = (...connections: Counts[]): ServerSocket[] =>
  connections.map(([received, sent, idleMs = 5], index) => ({
    name: `10.0.0.5:80 10.0.0.9:${index}`,
    received,
    sent,
    idleMs,
    awaitsAnswer: received > 0 && sent === 0,
    hasUnsent: false,
  }));

/** The samples are 400 ms apart. */
const cases: Record<string, [looks: ServerSocket[][], areAll: boolean]> = {
  'no connections': [[look(), look(), look(), look()], false],
  'requests one after the other': [[look([1, 1]), look([5, 5]), look([9, 9]), look([12, 12])], true],
  'requests that are rarer than the samples': [[1, 2, 2, 3, 3, 4].map((count) => look([count, count])), true],
  'a request, and a pause in its answer': [[1, 2, 2, 2].map((count) => look([count, count])), false],
  'requests, and then a slow download': [
    [1, 2, 3, 3, 4, 4, 4, 4].map((count) => look([Math.min(count, 3), count])),
    false,
  ],
  'requests for less than a second': [[look([1, 1]), look([5, 5]), look([9, 9])], false],
  'requests, and a client that keeps silent': [
    [1, 5, 9, 12].map((count) => look([count, count], [3, 3, 8000])),
    true,
  ],
  'requests, and a download': [[1, 5, 9, 12].map((count) => look([count, count], [1, count * 90])), false],
  'requests, and an upload': [[1, 5, 9, 12].map((count) => look([count, count], [count * 90, 0])), false],
  'requests, and one that waits for its answer': [
    [1, 5, 9, 12].map((count) => look([count, count], [1, 0, 8000])),
    false,
  ],
  'requests, and a new client': [
    [look([1, 1]), look([5, 5]), look([9, 9]), look([12, 12], [1, 1]), look([15, 15], [2, 2])],
    false,
  ],
  'an answer that takes long': [
    [look([1, 0]), look([1, 0, 400]), look([1, 0, 800]), look([1, 0, 900])],
    false,
  ],
};

describe('connections in use', () => {
  for (const [name, [looks, expected]] of Object.entries(cases)) {
    it(`are ${expected ? 'all' : 'not all'} ongoing two-way exchanges: ${name}`, () => {
      const dialogues = new Dialogues();
      const answers = looks.map((sockets, index) => dialogues.areAll(sockets, 50_000 + index * 400));
      expect(answers.at(-1)).to.equal(expected);
    });
  }
});
