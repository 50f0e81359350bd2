import { EnxameError, type ContainerId } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { withPause } from './commit-route.js';

describe('pausing during a commit', () => {
  const id = 'c' as ContainerId;
  const steps: string[] = [];
  let state: Pick<ContainerState, 'phase' | 'paused'>;
  const change = async (verb: string, paused: boolean): Promise<void> => {
    steps.push(verb);
    if (state.phase !== 'running') throw new EnxameError('conflict', 'not running');
    if (state.paused === paused) throw new EnxameError('internal', `cannot ${verb}`);
    state = { phase: 'running', paused };
  };
  const runtime = {
    get: () => state as ContainerState,
    pause: () => change('pause', true),
    unpause: () => change('unpause', false),
  };
  const commit = (work = async (): Promise<void> => void steps.push('copy')): Promise<void> =>
    withPause(runtime, id, true, work);

  beforeEach(() => {
    steps.length = 0;
    state = { phase: 'running', paused: false };
  });

  it('lasts as long as the copy, and leaves an already paused container paused', async () => {
    await commit();
    expect(steps).to.deep.equal(['pause', 'copy', 'unpause']);
    state = { phase: 'running', paused: true };
    await commit();
    expect(steps.slice(3)).to.deep.equal(['copy']);
    expect(state.paused).to.equal(true);
  });

  it('is not an error for a container that exits before or during the copy', async () => {
    await commit(async () => void (state = { phase: 'exited', paused: false }));
    state = { phase: 'running', paused: false };
    runtime.pause = async () => {
      state = { phase: 'exited', paused: false };
      throw new EnxameError('internal', 'no process to freeze');
    };
    await commit();
    expect(steps.at(-1)).to.equal('copy');
  });
});
