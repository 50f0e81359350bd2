import { expect } from 'chai';
import { choosePlatform, fitsPlatform, type Platform } from './platform.js';

describe('platform aliases', () => {
  const cases: [image: string, wanted: string, fits: boolean][] = [
    ['x86_64', 'amd64', true],
    ['x86-64', 'amd64', true],
    ['aarch64/8', 'arm64/v8', true],
    ['i386', '386', true],
    ['armhf/7', 'arm/v7', true],
    ['armel/6', 'arm/v7', false],
    ['x86_64', 'arm64', false],
  ];
  const platform = (text: string): Platform => {
    const [architecture = '', variant] = text.split('/');
    return { os: 'linux', architecture, ...(variant === undefined ? {} : { variant }) };
  };
  for (const [image, wanted, fits] of cases) {
    it(`${image} ${fits ? 'is' : 'is not'} ${wanted}`, () => {
      expect(fitsPlatform(platform(image), platform(wanted))).to.equal(fits);
      const candidates = [{ platform: platform('s390x') }, { platform: platform(image) }];
      if (fits) expect(choosePlatform(candidates, platform(wanted))).to.equal(candidates[1]);
    });
  }
});
