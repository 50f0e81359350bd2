import { eventually } from '#libs/concurrency/testing';
import type { EndpointsItem } from '#libs/gateway';
import { expect } from 'chai';
import { Replacements } from './replacements.js';
import { endpointsOf, webId } from './testing/example-items.js';

describe('the hold during a replacement', () => {
  const announced: EndpointsItem = { ...endpointsOf([]), isBeingReplaced: true };
  const setUp = (holdMsMax = 60_000) => {
    const task = { listens: false, probes: 0, first: '' };
    const replacements = new Replacements({
      entrancesOf: () => ['site', 'console'],
      probe: async (_id, names) =>
        ++task.probes > 0 && task.listens ? names : names.filter((name) => name === task.first),
      released: () => undefined,
      holdMsMax,
    });
    const isHeldAfter = (item: EndpointsItem): boolean => {
      replacements.follow(new Map([[webId, item]]));
      return replacements.has(webId);
    };
    return { task, replacements, isHeldAfter, untilEnded: () => eventually(() => !replacements.has(webId)) };
  };

  it('lasts until the next task listens', async () => {
    const { task, isHeldAfter, untilEnded } = setUp();
    expect([endpointsOf(['old']), announced, endpointsOf(['new'])].map(isHeldAfter)).to.deep.equal([
      false,
      true,
      true,
    ]);
    await eventually(() => task.probes > 1);
    expect(isHeldAfter(endpointsOf(['new']))).to.equal(true);
    task.listens = true;
    await untilEnded();
  });

  it('ends for each entrance by itself, and begins for all with the next replacement', async () => {
    const { task, replacements, isHeldAfter, untilEnded } = setUp();
    const held = (): string[] => ['site', 'console'].filter((name) => replacements.holds(webId, name));
    task.first = 'site';
    [announced, endpointsOf(['new'])].forEach(isHeldAfter);
    await eventually(() => held().length < 2);
    expect([held(), [...replacements.state.resumed]]).to.deep.equal([['console'], ['site']]);
    isHeldAfter(announced);
    expect([held(), [...replacements.state.resumed]]).to.deep.equal([['site', 'console'], []]);
    isHeldAfter(endpointsOf(['newer']));
    task.listens = true;
    await untilEnded();
  });

  it('begins after a restart of the agent that missed the whole replacement', () => {
    const isHeldWith = (taskIds: string[]): boolean => {
      const replacements = new Replacements({
        entrancesOf: () => ['site'],
        probe: async () => [],
        released: () => undefined,
      });
      replacements.catchUp(
        new Map([[webId, endpointsOf(['old'])]]),
        new Map([[webId, endpointsOf(taskIds)]]),
      );
      const isHeld = replacements.has(webId);
      replacements.stop();
      return isHeld;
    };
    expect([['new'], ['old'], ['old', 'new'], []].map(isHeldWith)).to.deep.equal([true, false, false, false]);
  });

  it('ends at once when the next task fails', () => {
    const { isHeldAfter } = setUp();
    expect([announced, endpointsOf([])].map(isHeldAfter)).to.deep.equal([true, false]);
  });

  it('begins its time limit when the old task has exited', async () => {
    const [draining, other] = [setUp(5), setUp(5)];
    draining.isHeldAfter({ ...announced, oldTaskGraceMs: 600_000 });
    other.isHeldAfter(announced);
    await other.untilEnded();
    expect(draining.replacements.drainOf(webId)).to.include({ graceMs: 600_000 });
    expect(draining.isHeldAfter(announced)).to.equal(true);
    expect(draining.replacements.drainOf(webId)).to.equal(undefined);
    await draining.untilEnded();
  });

  it("ends even if the leader never reports the old task's exit", async () => {
    const { isHeldAfter, untilEnded } = setUp(5);
    expect(isHeldAfter({ ...announced, oldTaskGraceMs: 5 })).to.equal(true);
    await untilEnded();
  });

  it('ends when it times out, and begins again only with another replacement', async () => {
    const { isHeldAfter, untilEnded } = setUp(5);
    isHeldAfter(announced);
    await untilEnded();
    expect([{ ...announced }, endpointsOf(['new']), announced].map(isHeldAfter)).to.deep.equal([
      false,
      false,
      true,
    ]);
  });
});
