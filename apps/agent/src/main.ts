/**
 * `node agent.js [--config <file>]`: a node's daemon. The launcher is started first, while this process is small,
 * because a fork copies the page tables (1 ms at 55 MB, 83 ms at 900 MB). This file runs as a bundle, next to the other
 * programs.
 */
import { ProcessFaults, startWatchdog } from '#libs/faults';
import { isServed } from '#libs/files';
import { createLog, isJournal, sourcePositions } from '#libs/log';
import { containerTable, describeError, EnxameError } from '#libs/model';
import { createContainerRuntime, nameDeviceDirectories, nameRuntimes, NodePlugins } from '#libs/runtime';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { readMachine, withMachineDefaults } from './engine/system/machine.js';
import { readNodeConfig } from './node/config-file.js';
import { readMachineStop } from './node/machine-stopping.js';
import { usersOfNode } from './node/users-of-containers.js';
import { HungHelpers } from './node/hung-helpers.js';

const launcherPath = fileURLToPath(
  new URL('../../libs/runtime/native/build/enxame-launcher', import.meta.url),
);
const portsPath = fileURLToPath(new URL('../../libs/network/native/build/enxame-ports', import.meta.url));
const probePath = fileURLToPath(new URL('../../libs/network/native/build/enxame-probe', import.meta.url));
const managerMain = fileURLToPath(new URL('./manager.js', import.meta.url));
const exitWaitMs = 15_000;

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { config: { type: 'string' } } });
  const warnings: string[] = [];
  const written = readNodeConfig(values.config, (words) => warnings.push(words));
  const config = withMachineDefaults(written, readMachine());
  if (await isServed(config.apiSocket)) {
    throw new EnxameError(
      'conflict',
      `an agent is already running on this node: ${config.apiSocket} is in use`,
    );
  }
  const log = createLog('agent', config);
  for (const words of warnings) log('warn', words);
  const clock = {
    nowMs: () => Date.now(),
    setTimeout: (callback: () => void, delayMs: number) => {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
  };
  const failed = (error: unknown, what: string): void => log('warn', what, { error });
  const faults = new ProcessFaults((error, { kind, name }) =>
    log('error', 'an internal error aborted one operation; the agent continues', { part: kind, name, error }),
  );
  const fail = (error: unknown): void => {
    if (faults.take(error)) return;
    log('error', 'fatal error; the agent is exiting', { error });
    process.exit(1);
  };
  process.on('unhandledRejection', fail);
  process.on('uncaughtException', fail);
  const resolverSocket = join(config.runDir, 'names.sock');
  nameRuntimes(config.runtimes);
  nameDeviceDirectories(config.deviceDirectories);
  const plugins = new NodePlugins();
  const hungHelpers = new HungHelpers(log, clock.nowMs);
  const runtime = createContainerRuntime({
    stateDir: config.stateDir,
    runDir: config.runDir,
    cgroupParent: config.cgroupParent,
    routeTable: containerTable(config.network.markBase),
    launcherPath,
    ...(isJournal() ? { launcherOutput: 1 } : {}),
    resolverSocket,
    ...usersOfNode(config),
    launcherHung: () => hungHelpers.note('launcher'),
    plugins,
    clock,
    log: failed,
    faults,
  });
  await runtime.start();
  const { createAgent } = await import('./parts.js');
  // Users' filters and log options are regular expressions, and one such as `(a+)+$` would block this process for
  // hours. With this flag, V8 falls back to its linear-time engine. That engine does not support every pattern: one
  // with a large repeat count, such as `{20}`, still backtracks. Set only now, because V8 rejects all cached code
  // once a flag has changed.
  setFlagsFromString('--enable-experimental-regexp-engine-on-excessive-backtracks');
  const agent = createAgent({
    config,
    hungHelpers,
    managerMain,
    launcherPath,
    portsPath,
    probePath,
    resolverSocket,
    runtime,
    plugins,
    nowMs: clock.nowMs,
    log,
    failed,
    faults,
  });
  const stop = (signal: string): void => {
    log('info', 'received a stop signal', { signal });
    const stopping = readMachineStop().then((reason) => {
      // No exit timeout here: containers have their own timeouts, and systemd enforces the final one.
      if (reason !== undefined) return started.then(() => agent.shutDownWithMachine(reason));
      // `process.exit` would wait for a thread that hangs on a network share.
      return agent.stop(() => setTimeout(() => process.kill(process.pid, 'SIGKILL'), exitWaitMs).unref());
    });
    stopping.catch((error: unknown) => {
      log('error', 'cannot stop the agent cleanly', { error });
      process.exit(1);
    });
  };
  process.once('SIGTERM', () => stop('SIGTERM'));
  process.once('SIGINT', () => stop('SIGINT'));
  // The unit's ExecStop waits for this handler, so it must be the last.
  process.on('SIGHUP', () => {
    try {
      const next = readNodeConfig(values.config, (words) => log('warn', words));
      agent.follow(withMachineDefaults(next, readMachine()));
    } catch (error) {
      log('error', 'cannot reload the configuration; keeping the current settings', { error });
    }
  });
  const started = agent.start();
  await started;
  // Start the watchdog only now, because the start can keep a slow machine busy for a long time.
  startWatchdog(launcherPath, failed);
}

main().catch((error: unknown) => {
  // An error with a code, such as a wrong setting or a missing file, is no bug and needs no stack trace.
  if (error instanceof Error && error.stack && !('code' in error))
    process.stderr.write(`${sourcePositions(error.stack)}\n`);
  // The journal reads <3> as the priority "err", by which `enxame installed` finds this line.
  const cause = describeError(error).replaceAll(/\s*\n\s*/g, ' ');
  process.stderr.write(`${isJournal() ? '<3>' : ''}cannot start the node: ${cause}\n`);
  process.exit(1);
});
