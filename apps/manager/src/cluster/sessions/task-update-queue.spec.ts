import { expect } from 'chai';
import { TaskUpdateQueue } from './task-update-queue.js';

const numbers = (from: number, end: number): number[] =>
  Array.from({ length: end - from }, (_, at) => from + at);

function crowded(): TaskUpdateQueue<number> {
  const news = new TaskUpdateQueue<number>();
  for (const node of numbers(0, 2_000)) news.add(node, { isUrgent: false, nowMs: 0 });
  expect([...news.due(0)]).to.deep.equal(numbers(0, 500));
  return news;
}

describe("updates of the nodes' own tasks", () => {
  it('go out at once while they are few', () => {
    const news = new TaskUpdateQueue<number>();
    for (const nowMs of numbers(0, 5_000)) {
      news.add(nowMs % 3, { isUrgent: false, nowMs });
      expect([...news.due(nowMs)]).to.deep.equal([nowMs % 3]);
      expect(news.waitMs(nowMs)).to.equal(undefined);
    }
  });

  it('are queued when there are many, and a node keeps its position through further changes', () => {
    const news = crowded();
    expect(news.waitMs(0)).to.equal(20);
    for (const node of [0, 500]) news.add(node, { isUrgent: false, nowMs: 10 });
    expect([...news.due(20)]).to.deep.equal(numbers(500, 520));
  });

  it('skip the queue when they are urgent', () => {
    const news = crowded();
    news.add(1_999, { isUrgent: true, nowMs: 0 });
    expect(news.waitMs(0)).to.equal(0);
    expect([...news.due(0)]).to.deep.equal([1_999]);
  });

  it('are all sent once changes stop, except those that a round already sent', () => {
    const news = crowded();
    news.told(500);
    expect([...news.due(200)]).to.deep.equal(numbers(501, 2_000));
    expect(news.waitMs(200)).to.equal(undefined);
  });

  it('stay due if a turn ends early', () => {
    const news = crowded();
    const [first] = news.due(20);
    expect([first, news.waitMs(20)]).to.deep.equal([500, 0]);
    expect([...news.due(20)]).to.deep.equal(numbers(501, 520));
  });
});
