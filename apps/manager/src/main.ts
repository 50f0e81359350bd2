/** `node manager.js --config <file>`: the manager process of one node. The node's agent starts and restarts it. */
import 'reflect-metadata';
import { useProxies } from '#libs/http';
import { ProcessFaults, startWatchdog } from '#libs/faults';
import { readZoneFile } from '#libs/files';
import { TimeZone } from '#libs/orchestrator';
import { createLog } from '#libs/log';
import {
  describeError,
  EnxameError,
  isEnxameError,
  managerFailureFile,
  type ManagerFailure,
  type NodeConfig,
} from '#libs/model';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { parseArgs } from 'node:util';
import { mayBegin } from './data/backup/restore-isolation.js';
import { openStorageKeys } from './cluster/lock/index.js';
import { Manager } from './manager.js';
import { fileURLToPath } from 'node:url';

const launcherPath = fileURLToPath(
  new URL('../../libs/runtime/native/build/enxame-launcher', import.meta.url),
);
const stopWaitMs = 8_000;
const idleMs = 3_600_000;
const failureCharactersMax = 2_000;

function readConfig(): NodeConfig {
  const { values } = parseArgs({ options: { config: { type: 'string' } } });
  if (values.config === undefined)
    throw new EnxameError('invalid-argument', 'usage: manager.js --config <file>');
  // The agent has checked the same file field by field before it started this process.
  return JSON.parse(readFileSync(values.config, 'utf8')) as NodeConfig;
}

/** Writes the reason to a file. The agent returns it to clients while no manager is running. */
function leaveFailure(config: NodeConfig, error: unknown): void {
  const failure: ManagerFailure = {
    code: isEnxameError(error) ? error.code : 'internal',
    message: describeError(error).slice(0, failureCharactersMax),
  };
  writeFileSync(managerFailureFile(config), JSON.stringify(failure));
}

async function main(): Promise<void> {
  const config = readConfig();
  useProxies(config.proxies);
  TimeZone.useDatabase(readZoneFile);
  const log = createLog('manager', config);
  const fail = (error: unknown): void => {
    log('error', 'fatal error; the manager is exiting', { error });
    leaveFailure(config, error);
    process.exit(1);
  };
  const faults = new ProcessFaults((error, { kind, name }) =>
    log('error', 'an internal error aborted one request; the manager continues', { part: kind, name, error }),
  );
  // Only API requests have fault domains. After a fault in the store or a control loop, the in-memory state cannot be
  // trusted.
  const take = (error: unknown): void => {
    if (!faults.take(error)) fail(error);
  };
  process.on('unhandledRejection', take);
  process.on('uncaughtException', take);
  if (!(await mayBegin(config, log))) {
    // Stay alive without serving anything: if this process ended, the agent would start another.
    setInterval(() => undefined, idleMs);
    return;
  }
  const manager = new Manager({ config, opened: await openStorageKeys(config, log), log, fail, faults });
  const stop = (signal: string): void => {
    log('info', 'stopping', { signal });
    setTimeout(() => process.exit(1), stopWaitMs).unref();
    manager.stop().then(() => process.exit(0), fail);
  };
  process.once('SIGTERM', () => stop('SIGTERM'));
  process.once('SIGINT', () => stop('SIGINT'));
  await manager.start().catch(fail);
  rmSync(managerFailureFile(config), { force: true });
  // Node.js would write its compile cache only at exit, which a killed manager never reaches. Node.js 20 has no such cache.
  nodeModule.flushCompileCache?.();
  startWatchdog(launcherPath, (error, what) => log('warn', what, { error }));
}

main().catch((error: unknown) => {
  process.stderr.write(`${describeError(error)}\n`);
  process.exit(1);
});
