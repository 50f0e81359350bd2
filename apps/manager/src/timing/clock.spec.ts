import { expect } from 'chai';
import { wallClock } from './clock.js';

describe('the wall clock', () => {
  it('counts steps in both directions, but not drift or a long pause', () => {
    let [wallMs, steadyMs] = [1e12, 0];
    const clock = wallClock(
      () => wallMs,
      () => steadyMs,
    );
    const after = (wall: number, steady: number) => {
      wallMs += wall;
      steadyMs += steady;
      return clock.countSteps();
    };
    expect([after(3_601_000, 3_600_000), after(-600_000, 1), after(1, 1), after(600_000, 1)]).to.deep.equal([
      0, 1, 1, 2,
    ]);
  });
});
