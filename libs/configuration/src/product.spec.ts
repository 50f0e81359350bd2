import { expect } from 'chai';
import { describeBuild, engineVersionOf } from './product.js';

/** The official expression of semver.org, which Go's and npm's libraries follow. */
const semanticVersion =
  /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?$/;

describe('versions', () => {
  it('differ between builds, and are valid semantic versions', () => {
    const table = [
      { build: { version: '0.2.0' }, product: '0.2.0', engine: '29.10.0+enxame.0.2.0' },
      {
        build: { version: '0.2.0', commit: '65787ba' },
        product: '0.2.0+65787ba',
        engine: '29.10.0+enxame.0.2.0.65787ba',
      },
      {
        build: { version: '0.2.0', commit: '65787ba-dirty' },
        product: '0.2.0+65787ba-dirty',
        engine: '29.10.0+enxame.0.2.0.65787ba-dirty',
      },
    ];
    for (const { build, product, engine } of table) {
      expect(describeBuild(build)).to.equal(product);
      expect(engineVersionOf(product)).to.equal(engine);
      expect(product).to.match(semanticVersion);
      expect(engine).to.match(semanticVersion);
    }
  });
});
