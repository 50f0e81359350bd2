import { createRouteTable } from '#libs/docker-api';
import { expect } from 'chai';
import { createEngine, type EngineOptions } from './engine.js';

/** A stub for every dependency, with functions that do nothing, because the test only assembles the engine. */
const nothing: object = new Proxy({}, { get: () => () => undefined });

describe('the engine of a node', () => {
  it('registers each API route only once', () => {
    const names = [
      'node',
      'runtime',
      'plugins',
      'images',
      'volumes',
      'network',
      'networkDir',
      'cluster',
      'faults',
    ];
    const options = { ...Object.fromEntries(names.map((name) => [name, nothing])), stateDir: '/nowhere' };
    const engine = createEngine(options as unknown as EngineOptions);
    expect(() => createRouteTable(engine.routes)).to.not.throw();
  });
});
