import { expect } from 'chai';
import { attachmentsOf } from './attachment-requests.js';

describe('the networks of a new container', () => {
  const cases: [mode: string, endpoints: string[], networks: string[]][] = [
    ['default', [], ['default']],
    ['default', ['back'], ['back']],
    ['bridge', ['back', 'front'], ['back', 'front']],
    ['default', ['back', 'bridge'], ['bridge', 'back']],
    ['front', ['back'], ['front', 'back']],
  ];
  for (const [mode, endpoints, networks] of cases) {
    it(`are ${networks.join(', ')} for mode ${mode} with endpoints [${endpoints.join(', ')}]`, () => {
      const EndpointsConfig = Object.fromEntries(endpoints.map((name) => [name, {}]));
      const requests = attachmentsOf(mode, { NetworkingConfig: { EndpointsConfig } });
      expect(requests.map(({ network }) => network)).to.deep.equal(networks);
    });
  }
});
