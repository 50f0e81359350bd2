import { access } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import type { ClusterEvent } from '#libs/model';
import { Outbox } from './outbox.js';

function eventOf(id: string, Attributes: Record<string, string> = {}): ClusterEvent {
  return {
    Type: 'container',
    Action: 'start',
    Actor: { ID: id, Attributes },
    scope: 'local',
    time: 0,
    timeNano: 0,
  };
}

const taskEventOf = (id: string): ClusterEvent => eventOf(id, { 'com.docker.swarm.task.id': id });
const numbers = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${from + at}`);

function outboxOf(leader = { listens: true }) {
  /** The container IDs in each message. */
  const messages: string[][] = [];
  let sent: () => void;
  const first = new Promise<void>((resolve) => (sent = resolve));
  const outbox = new Outbox({
    isOpen: () => leader.listens,
    send(body) {
      if (body.$case !== 'events') return;
      messages.push(body.events.events.map((bytes) => (JSON.parse(String(bytes)) as ClusterEvent).Actor.ID));
      sent();
    },
  });
  return { outbox, messages, first };
}

describe('events on their way to the leader', () => {
  it('sends the events of tasks together, a moment later', async () => {
    const { outbox, messages, first } = outboxOf();
    // After I/O the next turn comes before any timer, however long this process stalls.
    await access(import.meta.dirname);
    outbox.event(taskEventOf('a'));
    await turn();
    outbox.event(taskEventOf('b'));
    await first;
    expect(messages).to.deep.equal([['a', 'b']]);
  });

  it('sends other events in the next turn, after those that were waiting', async () => {
    const { outbox, messages } = outboxOf();
    outbox.event(taskEventOf('a'));
    outbox.event(eventOf('b'));
    await turn();
    expect(messages).to.deep.equal([['a', 'b']]);
  });

  it('loses no event of a burst while a leader listens', () => {
    const { outbox, messages } = outboxOf();
    for (const id of numbers(0, 1000)) outbox.event(taskEventOf(id));
    outbox.flushEvents();
    expect(messages.flat()).to.deep.equal(numbers(0, 1000));
  });

  it('keeps the newest 256 events for the next leader', () => {
    const leader = { listens: false };
    const { outbox, messages } = outboxOf(leader);
    for (const id of numbers(0, 1000)) outbox.event(eventOf(id));
    leader.listens = true;
    outbox.begin([]);
    expect(messages).to.deep.equal([numbers(744, 256)]);
  });
});
