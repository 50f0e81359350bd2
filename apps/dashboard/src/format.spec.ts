import { expect } from 'chai';
import fc from 'fast-check';
import {
  bytes,
  exactFirst,
  number,
  parseLabels,
  relativeTime,
  sentence,
  shortImage,
  shortTaskName,
} from './format.js';

describe('formatting in the dashboard', () => {
  it('shortens numbers, sizes and times', () => {
    expect([0, 0.034, 9.96, 12_345.6].map(number)).to.deep.equal(['0', '0.03', '10', '12,346']);
    expect([0, 1_536, 5 * 2 ** 30].map(bytes)).to.deep.equal(['0 B', '1.5 KiB', '5 GiB']);
    expect([-90_000, 1_000, 7_200_000].map((ms) => relativeTime(ms, 0))).to.deep.equal([
      '1 min ago',
      'now',
      'in 2 h',
    ]);
  });

  it('shortens names, but keeps the digest of an image without a tag', () => {
    expect(['web:1@sha256:ab', 'host:5000/web@sha256:ab'].map(shortImage)).to.deep.equal([
      'web:1',
      'host:5000/web@sha256:ab',
    ]);
    const id = 'a'.repeat(25);
    expect([`web.12.${id}`, `agent.${id}.${id}`].map(shortTaskName)).to.deep.equal(['web.12', 'agent']);
  });

  it('capitalizes sentences, but not names', () => {
    expect(['it failed', 'shop_worker failed', 'node-2 is down'].map(sentence)).to.deep.equal([
      'It failed',
      'shop_worker failed',
      'node-2 is down',
    ]);
  });

  it('reads labels as people type them', () => {
    expect(parseLabels(' zone = eu \r\n\nssd\nurl=a=b')).to.deep.equal({ zone: 'eu', ssd: '', url: 'a=b' });
    expect(() => parseLabels('a=1\n=2')).to.throw('line 2 has no key');
    expect(() => parseLabels('zone: eu')).to.throw('line 1 has the invalid key "zone: eu"');
    expect(() => parseLabels('__proto__=x')).to.throw('line 1 has the invalid key "__proto__"');
    const labels = fc.dictionary(
      fc.stringMatching(/^[\w.<>-]+$/).filter((key) => key !== '__proto__'),
      fc.stringMatching(/^[\w="'<>]*$/),
    );
    const property = fc.property(labels, (given) => {
      const entries = Object.entries(given);
      expect(Object.entries(parseLabels(entries.map((pair) => pair.join('=')).join('\n')))).to.deep.equal(
        entries,
      );
    });
    fc.assert(property, { seed: 1 });
  });

  it('puts an exact match first, and keeps the order of the others', () => {
    const results = ['blog_web', 'shop_web', 'web'].map((title) => ({ title }));
    expect(exactFirst('Web', results).map(({ title }) => title)).to.deep.equal([
      'web',
      'blog_web',
      'shop_web',
    ]);
  });
});
