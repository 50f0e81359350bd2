import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chooseName, currentProject } from './service-name.js';

describe('short service names', () => {
  for (const [what, name, deployed, expected] of [
    ["the project's service", 'web', ['shop_web', 'webmail'], 'shop_web'],
    ['a service that is only in the file', 'web', [], 'shop_web'],
    ['a service that is only in the cluster', 'db', ['shop_db'], 'shop_db'],
    ['an exact name before a short one', 'web', ['shop_web', 'web'], 'web'],
    ['an ID', 'x81k', [], 'x81k'],
  ] as const)
    it(`chooses ${what}`, () => {
      assert.equal(chooseName(name, { name: 'shop', services: ['web'] }, deployed), expected);
    });

  it('finds the project from a subdirectory without its variables, and ignores a broken file', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'enxame-project-'));
    const [file, inner] = [join(directory, 'compose.yaml'), join(directory, 'src')];
    try {
      mkdirSync(inner);
      writeFileSync(file, 'name: shop\nservices:\n  web:\n    image: ${NOT_SET:?}\n    env_file: absent\n');
      assert.deepEqual(await currentProject(inner), { name: 'shop', services: ['web'] });
      writeFileSync(file, 'services: [');
      assert.equal(await currentProject(inner), undefined);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});
