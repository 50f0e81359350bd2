import type { NodeConfig } from '#libs/model';
import { expect } from 'chai';
import { followChanges } from './reload.js';

describe('a reloaded configuration', () => {
  it('applies to new containers at once, but not to settings that need a restart', () => {
    const config = { containerDefaults: { Init: true }, stateDir: '/a' } as unknown as NodeConfig;
    const next = { containerDefaults: { ShmSize: 1 }, publishAddress: '127.0.0.1', stateDir: '/b' };
    expect(followChanges(config, next as unknown as NodeConfig)).to.have.members([
      'containerDefaults',
      'publishAddress',
    ]);
    expect(config).to.deep.include({ ...next, stateDir: '/a' });
  });
});
