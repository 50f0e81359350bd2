/**
 * Builds the directory from which `docker plugin create` creates a volume plugin: the compiled `folder_plugin.c` and
 * its config.json.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const source = fileURLToPath(new URL('../../../e2e/harness/folder_plugin.c', import.meta.url));

/** Returns the directory, which the caller must remove. */
export function makeFolderPlugin(): string {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-folder-plugin-'));
  mkdirSync(join(folder, 'rootfs'));
  execFileSync(process.env['CC'] ?? 'cc', [
    '-O1',
    '-static',
    '-s',
    '-o',
    join(folder, 'rootfs/plugin'),
    source,
  ]);
  const config = {
    description: 'folders',
    entrypoint: ['/plugin'],
    interface: { types: ['docker.volumedriver/1.0'], socket: 'folder.sock' },
    linux: { capabilities: ['CAP_SYS_ADMIN'] },
    network: { type: 'none' },
    propagatedMount: '/volumes',
    env: [{ name: 'GREETING', settable: ['value'], value: 'hello' }],
  };
  writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
  return folder;
}
