import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));

describe('a clone', () => {
  it("has no file at its package's bin path, which would make npx install the project into its cache", () => {
    const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { bin: unknown };
    expect(bin).to.deep.equal({ enxame: 'dist/package/enxame.js' });
    // npm runs this script for `npx enxame` in a clone.
    const env = { ...process.env, npm_package_resolved: 'null' };
    execFileSync(process.execPath, ['deploy/package/for-npm.mjs'], { cwd: root, env });
    expect(existsSync(join(root, 'dist/package'))).to.equal(false);
  });
});
