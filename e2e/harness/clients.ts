/** The directory of the third-party clients that setup was able to install. */
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const clientsFolder = join(fileURLToPath(new URL('../../..', import.meta.url)), 'build/tools/clients');

/** Returns the reason why a client is missing. Undefined if the client is installed. */
export function missing(client: string): string | undefined {
  const file = join(clientsFolder, 'missing.json');
  if (!existsSync(file)) return 'set-up has not been run for tests';
  return (JSON.parse(readFileSync(file, 'utf8')) as Record<string, string>)[client];
}

/** Puts the newest docker CLI first in this process's path while the suite runs. */
export function useNewestDocker(): void {
  const path = process.env['PATH'];
  before(() => void (process.env['PATH'] = `${join(clientsFolder, 'bin')}:${path}`));
  after(() => void (process.env['PATH'] = path));
}

/** Creates a directory for `docker --config` below `folder`, in which the CLI finds the buildx and compose plugins. */
export function configWithPlugins(folder: string): string {
  const config = join(folder, 'docker-config');
  mkdirSync(config);
  symlinkSync(join(clientsFolder, 'cli-plugins'), join(config, 'cli-plugins'));
  return config;
}
