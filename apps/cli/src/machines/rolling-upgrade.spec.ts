import { previousRelease, supportedFeatures } from '#libs/model';
import { expect } from 'chai';
import { fileURLToPath } from 'node:url';
import { factsIn } from './machine-facts.js';
import type { Machine } from './machine.js';
import { packageVersion } from './package-file.js';
import { requireRollingUpgrade } from './rolling-upgrade.js';

const file = fileURLToPath(import.meta.url);
const without = (feature: string): string[] => supportedFeatures.filter((name) => name !== feature);

interface Builds {
  /** The features of m2's program, and those of the package. */
  m2?: string[];
  target?: string[];
  isKept?: boolean;
}

/** Returns the lines of the refusal, for the machines m1, m2 and so on. */
async function refusalOf(versions: string[], to: string, builds: Builds = {}): Promise<string[]> {
  const machines = versions.map((version, place) =>
    factsIn(`m${place + 1}`, `name=m${place + 1}\napt=yes\nversion=${version}\nkept=${to}`),
  );
  const reach = (host: string): Machine => ({
    host,
    async run(script) {
      const installed = host === 'm2' ? builds.m2 : undefined;
      return ((script.includes('dpkg-deb') ? builds.target : installed) ?? supportedFeatures).join('\n');
    },
  });
  const packageFor = () => (builds.isKept ? undefined : { file, sum: 'new' });
  return requireRollingUpgrade(machines, { version: to, build: to, packageFor }, reach).then(
    () => [],
    (error: Error) => error.message.split('\n').map((line) => line.trim()),
  );
}

describe('an upgrade node by node', () => {
  const [before, own] = [previousRelease, packageVersion];

  const accepted: [string, string[], string, Builds?][] = [
    ['from the previous release', [before, `${before}+1a2b3c4`], own],
    ['that was interrupted', [own, before], own],
    ['back to the previous release', [own, own], before],
    ['to the next release', [own, own], '99.0.0'],
    ['of a machine without Enxame', [before, ''], own],
    ['of a node whose program cannot be read', [before, before], own, { m2: [] }],
  ];
  for (const [what, versions, to, builds] of accepted)
    it(`is allowed ${what}`, async () => expect(await refusalOf(versions, to, builds)).to.deep.equal([]));

  it('is refused if a node is older, with the commands that upgrade all nodes at once', async () => {
    expect(await refusalOf([before, '0.8.0+1a2b3c4'], own)).to.deep.equal([
      'cannot continue; nothing was changed',
      `Nodes can be upgraded one at a time only between the release of Enxame ${before} and ${own}, but:`,
      'm2 has 0.8.0+1a2b3c4',
      'Make a backup, then stop Enxame on all nodes, install the package and start them again. Containers keep running meanwhile.',
      '1. On every node, managers first:  systemctl disable --now enxame',
      `2. On every node:                  apt install ./enxame_${own}_ARCH.deb`,
      '3. On every node, workers first:   systemctl enable --now enxame',
      'Before you begin, set the label enxame.failover=manual on services with automatic failover.',
    ]);
  });

  const early = 'a build from before that release';
  const refused: [string, string[], string, Builds, string][] = [
    [
      'a node without job-holds',
      [before, before],
      own,
      { m2: without('job-holds') },
      `m2 has ${before}, ${early}`,
    ],
    [
      'a node without task-ports',
      [own, before],
      own,
      { m2: without('task-ports') },
      `m2 has ${before}, ${early}`,
    ],
    ['an older target', [own, own], '0.8.0', {}, 'the version to install is 0.8.0'],
    ['an early package', [own, own], before, { target: without('job-holds') }, `${file} is ${early}`],
    [
      'an early kept package',
      [own],
      before,
      { target: without('job-holds'), isKept: true },
      `the package on m1 is ${early}`,
    ],
  ];
  for (const [what, versions, to, builds, reason] of refused)
    it(`is refused for ${what}`, async () =>
      expect((await refusalOf(versions, to, builds)).slice(2, -5)).to.deep.equal([reason]));

  it('skips no release', async () => {
    expect((await refusalOf([own, before], '99.0.0')).slice(1)).to.deep.equal([
      `m2 has Enxame ${before}, and an upgrade cannot skip a release. First run: enxame upgrade --to ${own}`,
    ]);
  });
});
