import { expect } from 'chai';
import { PacedWork } from './paced-work.js';

describe('paced work', () => {
  it('loses no request that arrives just as a run ends', async () => {
    let runs = 0;
    const work = new PacedWork(async () => void runs++);
    for (let turns = 0; turns < 10; turns++) {
      await work.ask();
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    }
    expect(runs).to.equal(10);
  });

  it('coalesces requests made during a run, and settles each with a run that started after it', async () => {
    const runs: { end: (error?: Error) => void }[] = [];
    const work = new PacedWork(
      () =>
        new Promise((resolve, reject) => {
          runs.push({ end: (error) => (error === undefined ? resolve() : reject(error)) });
        }),
    );
    const begun = async (count: number): Promise<void> => {
      while (runs.length < count) await new Promise((resolve) => setImmediate(resolve));
    };
    const heard: string[] = [];
    const ask = (name: string): Promise<unknown> =>
      work.ask().then(
        () => heard.push(name),
        (error: Error) => heard.push(`${name}: ${error.message}`),
      );
    work.expedite();
    const first = ask('first');
    await begun(1);
    const others = [ask('second'), ask('third')];
    work.expedite();
    runs[0]!.end(new Error('no kernel'));
    await first;
    expect(heard).to.deep.equal(['first: no kernel']);
    await begun(2);
    expect(work.isWorking).to.equal(true);
    runs[1]!.end();
    await Promise.all(others);
    await work.idle();
    expect(heard).to.deep.equal(['first: no kernel', 'second', 'third']);
    expect([runs.length, work.isWorking]).to.deep.equal([2, false]);
  });
});
