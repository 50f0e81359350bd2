import { expect } from 'chai';
import { predefinedNetwork, predefinedNetworkIds } from './network-ids.js';

describe('networks that every node has', () => {
  const ids = predefinedNetworkIds({ clusterName: 'c', nodeName: 'n' });

  it('are found by name, ID and short ID', () => {
    for (const name of ['bridge', 'host', 'none'] as const)
      for (const reference of [name, ids[name], ids[name].slice(0, 12)])
        expect(predefinedNetwork(ids, reference), reference).to.equal(name);
  });

  it('do not match short prefixes or other IDs', () => {
    for (const reference of ['', 'bridges', ids.bridge.slice(0, 2), `${ids.bridge}0`])
      expect(predefinedNetwork(ids, reference), reference).to.equal(undefined);
  });
});
