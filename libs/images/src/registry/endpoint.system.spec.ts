import { describeError } from '#libs/model';
import { expect } from 'chai';
import { isInsecureHost } from './endpoint.js';
import { transportError } from '../outbound/transport-error.js';

describe('registry hosts', () => {
  const named = [
    'registry.test',
    'other.test:5000',
    '10.98.5.0/24',
    '10.0.0.0/not',
    'not/8',
    '10.1.2.3/33',
    'http://written.test:5000/',
    'fd00::/16',
  ];
  const cases: [string, boolean][] = [
    ['localhost', true],
    ['localhost:5000', true],
    ['127.0.0.1:5000', true],
    ['127.9.8.7', true],
    ['[::1]:5000', true],
    ['127.0.0.1.test', false],
    ['registry.test', true],
    ['registry.test:5000', true],
    ['other.test:5000', true],
    ['other.test', false],
    ['10.98.5.1:5000', true],
    ['10.98.5.255', true],
    ['10.98.6.1', false],
    ['10.1.2.3', false],
    ['docker.io', false],
    ['here.test:5000', true],
    ['both.test', true],
    ['partly.test', false],
    ['partly-here.test', false],
    ['written.test:5000', true],
    ['written.test', false],
    ['[fd00::5]:5000', true],
    ['[fd01::5]:5000', false],
  ];
  for (const [host, insecure] of cases) {
    it(`${insecure ? 'accepts any certificate' : 'requires a valid certificate'} from ${host}`, async () => {
      const addresses: Record<string, string[]> = {
        'here.test': ['127.0.1.1'],
        localhost: ['::1', '127.0.0.1'],
        'both.test': ['127.0.0.1', '10.98.5.7'],
        'partly.test': ['10.1.1.1', '10.98.5.7'],
        'partly-here.test': ['127.0.0.1', '192.0.2.7'],
      };
      expect(await isInsecureHost(host, named, async (name) => addresses[name] ?? [])).to.equal(insecure);
    });
  }

  it('reports a registry that answers an HTTPS request with HTTP', () => {
    const opensslWords = '803C:error:0A00010B:SSL routines:ssl3_get_record:wrong version number:ssl.c:350:\n';
    const error = transportError('GET', 'https://registry.test/v2/', new Error(opensslWords));
    expect(error.message).to.equal(
      'Get "https://registry.test/v2/": http: server gave HTTP response to HTTPS client',
    );
  });

  it("reports an unreachable registry with only Go's message", () => {
    const refused = Object.assign(new Error('connect ECONNREFUSED 10.0.0.9:5000'), { code: 'ECONNREFUSED' });
    expect(describeError(transportError('GET', 'http://10.0.0.9:5000/v2/', refused))).to.equal(
      'Get "http://10.0.0.9:5000/v2/": dial tcp 10.0.0.9:5000: connect: connection refused',
    );
  });
});
