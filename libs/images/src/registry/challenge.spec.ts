import { expect } from 'chai';
import fc from 'fast-check';
import { chooseChallenge, parseChallenges } from './challenge.js';

describe('WWW-Authenticate', () => {
  const cases: [who: string, header: string | string[], expected: object | undefined][] = [
    [
      'Docker Hub',
      'Bearer realm="https://auth.docker.io/token",service="registry.docker.io",scope="repository:library/x:pull"',
      {
        scheme: 'bearer',
        parameters: {
          realm: 'https://auth.docker.io/token',
          service: 'registry.docker.io',
          scope: 'repository:library/x:pull',
        },
      },
    ],
    [
      'an expired token',
      'Bearer realm="https://r/token",service="r",scope="repository:x:pull,push",error="invalid_token"',
      {
        scheme: 'bearer',
        parameters: {
          realm: 'https://r/token',
          service: 'r',
          scope: 'repository:x:pull,push',
          error: 'invalid_token',
        },
      },
    ],
    ['Nexus', 'BASIC realm="Sonatype Nexus"', { scheme: 'basic', parameters: { realm: 'Sonatype Nexus' } }],
    [
      'spaces and no quotes',
      'bearer  realm = https://r/token , service = r',
      { scheme: 'bearer', parameters: { realm: 'https://r/token', service: 'r' } },
    ],
    [
      'both schemes in one header',
      'Basic realm="x", Bearer realm="https://r/token",service="r"',
      { scheme: 'bearer', parameters: { realm: 'https://r/token', service: 'r' } },
    ],
    [
      'both schemes in two headers, after one with a value of its own',
      ['Negotiate YII=', 'Basic realm="a \\"b\\""'],
      { scheme: 'basic', parameters: { realm: 'a "b"' } },
    ],
    ['tokens from nowhere', 'Bearer service="r"', undefined],
    ['Windows alone', ['Negotiate', 'NTLM'], undefined],
  ];
  for (const [who, header, expected] of cases) {
    it(`is parsed for ${who}`, () => {
      const chosen = chooseChallenge(parseChallenges(header));
      expect(chosen && { ...chosen, parameters: { ...chosen.parameters } }).to.deep.equal(expected);
    });
  }

  it('finds a challenge among arbitrary other text, and terminates on any input', () => {
    fc.assert(
      fc.property(fc.string(), fc.webUrl(), (noise, realm) => {
        parseChallenges(noise);
        const [found] = parseChallenges(`Bearer realm="${realm}", ${noise}`);
        expect(found?.scheme).to.equal('bearer');
      }),
      { numRuns: 300, seed: 11 },
    );
  });
});
