import { expect } from 'chai';
import { initMembership } from './init-request.js';
import type { SwarmInitDto } from '../engine/front-door/swarm-requests.dto.js';

describe('docker swarm init', () => {
  const free = (): string => '10.0.0.0/8';
  const made = { kind: 'init', addressPools: ['10.0.0.0/8'], subnetSize: 24, dataPathPort: 4789 };
  const externalCas = (...cas: object[]): SwarmInitDto => ({
    Spec: { CAConfig: { ExternalCAs: cas.map((ca) => ({ Protocol: 'cfssl', URL: 'https://ca', ...ca })) } },
  });

  it("creates a cluster with Docker's defaults, or with the requested settings", () => {
    // The request that the CLI sends if no option is given.
    const plain = { DataPathPort: 0, DefaultAddrPool: [], SubnetSize: 24, Spec: { CAConfig: {} } };
    expect(initMembership(plain, free)).to.deep.equal(made);
    expect(initMembership({}, free)).to.deep.equal(made);
    const asked = { DataPathPort: 7777, DefaultAddrPool: ['10.20.0.0/16'], SubnetSize: 26 };
    expect(initMembership(asked, free)).to.deep.equal({
      kind: 'init',
      addressPools: ['10.20.0.0/16'],
      subnetSize: 26,
      dataPathPort: 7777,
    });
    expect(initMembership(externalCas({ CACert: 'PEM' }), free)).to.deep.equal(made);
  });

  it("takes the encryption setting from the request, or else from the node's configuration", () => {
    const asked = { Spec: { EncryptionConfig: { DataPath: 'off' } } };
    expect([initMembership({}, free, 'on'), initMembership(asked, free, 'on')]).to.deep.equal([
      { ...made, encryption: 'on' },
      { ...made, encryption: 'off' },
    ]);
  });

  const refused: [what: string, request: SwarmInitDto, words: RegExp][] = [
    [
      'a port of the system for overlay traffic',
      { DataPathPort: 80 },
      /^invalid DataPathPort: must be from 1024/,
    ],
    ['subnets that are too large', { SubnetSize: 4 }, /^invalid SubnetSize: must be from 8 to 29/],
    ['a pool that is none', { DefaultAddrPool: ['10.0.0.0'] }, /10\.0\.0\.0 is not an IPv4 CIDR/],
    [
      'a pool without room',
      { DefaultAddrPool: ['10.0.0.0/25'] },
      /10\.0\.0\.0\/25 is too small to hold a \/24 subnet/,
    ],
    [
      'an external CA that would have to know the key of the root which is made now',
      externalCas({ CACert: 'PEM' }, { CACert: '' }),
      /^invalid CAConfig\.ExternalCAs\[1\]: .*docker swarm ca --rotate --ca-cert/,
    ],
  ];
  for (const [what, request, words] of refused) {
    it(`refuses ${what}`, () => {
      expect(() => initMembership(request, free)).to.throw(words);
    });
  }
});
