import { expect } from 'chai';

const script = new URL('../../deploy/package/notices.mjs', import.meta.url).href;
const { requireSamePrograms } = (await import(script)) as { requireSamePrograms(sboms: object): void };

describe('a release for two architectures', () => {
  const sbomOf = (version: string) => ({ components: [{ type: 'application', name: 'restic', version }] });
  const check = (version: string) => () =>
    requireSamePrograms({ amd64: sbomOf('0.19.1-1'), arm64: sbomOf(version) });

  it('fails if they differ in a bundled program, but not for a rebuild', () => {
    expect(check('0.19.0-1')).to.throw('restic is 0.19.1-1 for amd64, but 0.19.0-1 for arm64');
    expect(check('0.19.1-1+b2')).not.to.throw();
  });
});
