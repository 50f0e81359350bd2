/** The client package has the whole `enxame` command, but none of the programs that run a node. */
import type { Command } from 'commander';
import { existsSync } from 'node:fs';
import { UserError } from '../user-error.js';

const nodeCommands = [
  'daemon',
  'sweep',
  'start',
  'dev',
  'migrate',
  'restore',
  'cluster',
  'engine',
  'installed',
];

export function isClientOnly(): boolean {
  const isBundled = existsSync(new URL('./build.json', import.meta.url));
  return isBundled && !existsSync(new URL('./agent.js', import.meta.url));
}

export function refuseNodeCommand(_program: Command, command: Command): void {
  if (nodeCommands.includes(command.name()) && isClientOnly()) {
    throw new UserError(
      `"enxame ${command.name()}" must run on a node, but only the client is installed here. Run the command on one of the cluster's machines.`,
    );
  }
}
