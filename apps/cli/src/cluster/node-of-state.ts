/** Finds the configuration of the node whose state directory a restore writes. */
import { machineNode } from '#libs/configuration';
import type { NodeConfig } from '#libs/model';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readFileOf, UserError } from '../user-error.js';

export interface NodeChoice {
  /** Defaults to the state directory of this machine's node. */
  stateDir?: string;
  /**
   * Defaults to `config.json` in the state directory, which nodes of `enxame dev up` have, or else to the configuration
   * of this machine's node.
   */
  config?: string;
}

export function nodeOfState({ stateDir, config: file }: NodeChoice): NodeConfig {
  const own = stateDir === undefined ? undefined : join(stateDir, 'config.json');
  if (file === undefined && own !== undefined && existsSync(own))
    return { ...readJson<NodeConfig>(own), stateDir: stateDir! };
  const { config } = machineNode({ file });
  if (stateDir === undefined || resolve(stateDir) === resolve(config.stateDir)) return config;
  throw new UserError(
    `${stateDir} is not a node's state directory: it has no config.json. ${file === undefined ? "This machine's node" : `The node configured in ${file}`} ` +
      `stores its state in ${config.stateDir}`,
  );
}

export function readJson<Content>(file: string): Content {
  try {
    return JSON.parse(readFileOf(file).toString('utf8')) as Content;
  } catch (error) {
    if (error instanceof SyntaxError) throw new UserError(`${file}: invalid JSON`);
    throw error;
  }
}
