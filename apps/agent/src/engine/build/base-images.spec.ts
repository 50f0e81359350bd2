import { hostPlatform, type Image, type Platform } from '#libs/images';
import { expect } from 'chai';
import { BaseImages } from './base-images.js';
import type { BuildRules } from './build-rules.js';
import { buildkitRules, classicRules } from './build-rules.js';
import type { BuildDependencies } from './dependencies.js';

const own = hostPlatform();
const other: Platform = { os: 'linux', architecture: 's390x' };

interface Pulled {
  platform: Platform | undefined;
  keepsNames: boolean;
}

/** Returns how the base image `app` is pulled, or undefined if the local image is used. */
async function pullOf(
  rules: BuildRules,
  here: Platform | undefined,
  platform: Platform | undefined,
  isAlone = false,
): Promise<Pulled | undefined> {
  let pulled: Pulled | undefined;
  const images = {
    find: () => here as Image | undefined,
    pull: async (_name: string, options: Pulled) => {
      pulled = { platform: options.platform, keepsNames: options.keepsNames };
      if (isAlone) throw new Error('there is no registry');
      return (platform ?? own) as Image;
    },
  };
  const deps = { images, cluster: { locateImage: async () => undefined } } as unknown as BuildDependencies;
  const { signal } = new AbortController();
  const parts = { request: { rules, platform }, client: { credentials: async () => undefined }, signal };
  await new BaseImages(deps, parts as unknown as ConstructorParameters<typeof BaseImages>[1]).find('app', '');
  return pulled;
}

describe('the base image of a build', () => {
  const cases: readonly [
    string,
    BuildRules,
    Platform | undefined,
    Platform | undefined,
    Pulled | undefined,
  ][] = [
    ['is the one here', buildkitRules, own, undefined, undefined],
    ['is pulled', buildkitRules, undefined, undefined, { platform: undefined, keepsNames: false }],
    ['is for this node', buildkitRules, other, undefined, { platform: undefined, keepsNames: true }],
    ['is for another one', buildkitRules, own, other, { platform: other, keepsNames: true }],
    ['is whatever is here to the classic builder', classicRules, other, undefined, undefined],
    ['takes the name there, too', classicRules, own, other, { platform: other, keepsNames: false }],
  ];
  for (const [name, rules, here, platform, expected] of cases)
    it(name, async () => expect(await pullOf(rules, here, platform)).to.deep.equal(expected));

  it("falls back to another platform's image if none is available for this node", async () => {
    expect(await pullOf(buildkitRules, other, undefined, true)).to.deep.include({ keepsNames: true });
    const refused = await pullOf(buildkitRules, own, other, true).catch(String);
    expect(refused).to.include('there is no registry');
  });
});
