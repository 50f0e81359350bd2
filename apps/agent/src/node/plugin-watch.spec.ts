import type { NodeDescription } from '#libs/model';
import { expect } from 'chai';
import { PluginWatch } from './plugin-watch.js';

const description = { hostname: 'n', engine: { version: '1', labels: {} } } as NodeDescription;

describe('plugins of a node', () => {
  it('are reported once they are known, and again when they change', async () => {
    const lists = [['a'], ['a'], ['a', 'b']];
    const told: (string[] | undefined)[] = [];
    await new Promise<void>((resolve) => {
      const watch = new PluginWatch({
        names: async () => lists.shift() ?? ['a', 'b'],
        changed: () => {
          told.push(watch.added(description).engine.volumePlugins);
          if (told.length === 2) resolve(watch.stop());
        },
        periodMs: 1,
      });
      expect(watch.added(description)).to.equal(description);
      watch.start();
    });
    expect(told).to.deep.equal([['a'], ['a', 'b']]);
  });
});
