import { expect } from 'chai';
import type { BuildDependencies } from '../build/dependencies.js';
import { ClientBuilds } from './client-builds.js';
import { noGraphs } from './client-graph.js';
import { ClientSessions } from './client-sessions.js';

describe("a BuildKit client's build", () => {
  it('replays its whole progress to a client that asks after it has ended', async () => {
    const work = { end: async () => undefined };
    const deps = { images: { work: () => work }, nowMs: () => 0 } as unknown as BuildDependencies;
    const builds = new ClientBuilds(deps, new ClientSessions());
    const signal = new AbortController().signal;
    const build = builds.at('ref');
    build.progress.step('a step').end();
    const order = { session: '', exporters: [{ type: 'none', attrs: {} }], signal };
    const message = await build.run(order).catch((error: Error) => error.message);
    expect(message).to.match(/output type none is not available/);
    const names: string[] = [];
    for await (const { vertexes } of builds.at('ref').progress.follow(signal))
      names.push(...vertexes.map(({ name }) => name));
    expect(names).to.deep.equal(['a step', 'a step']);
  });

  it('ends the progress stream at once when it is rejected', async () => {
    const deps = { nowMs: () => 0 } as unknown as BuildDependencies;
    const build = new ClientBuilds(deps, new ClientSessions()).at('ref');
    const followed = build.progress.follow(new AbortController().signal).next();
    expect(() => build.refuse(noGraphs())).to.throw('is not available in this version');
    expect(await followed).to.have.property('done', true);
  });
});
