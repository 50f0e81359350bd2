import { expect } from 'chai';
import { findObstacle } from './start-obstacles.js';

describe("a volume of the same name on a standby's node", () => {
  const obstacleWith = (user: object) =>
    findObstacle(
      { facts: async () => ({ volume: { users: [{ name: 'look', ...user }] } }) } as never,
      { group: { volumes: ['rows'], services: [] }, to: { hostname: 'n2' } } as never,
      new AbortController().signal,
    );

  it('is an obstacle only while a plain container runs with it', async () => {
    expect(await obstacleWith({ isRunning: true })).to.contain('n2: container look uses');
    expect(await obstacleWith({ isRunning: false })).to.equal(undefined);
    expect(await obstacleWith({ isRunning: true, taskId: 't' })).to.equal(undefined);
  });
});
