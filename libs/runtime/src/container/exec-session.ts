/** Starts a process in a running container and wraps it as an `ExecSession`. */
import { randomBytes } from 'node:crypto';
import { planExec } from '../plan/container-plan.js';
import { signalNumber } from '../plan/signals.js';
import type { ExecConfig, ExecSession } from '../contract.js';
import { StartFailure } from '../start-failure.js';
import type { Container } from './container.js';
import { withExistingCgroups } from './container-cgroup.js';
import { execWithRuntime } from './external-launch.js';
import { findUser } from './launch-inputs.js';
import { isPaused } from './refusals.js';

const execIdBytes = 32;

/** Throws `StartFailure` when the program cannot be run. */
export async function startExec(container: Container, exec: ExecConfig): Promise<ExecSession> {
  container.requireRunning();
  if (container.isPaused) throw isPaused(container.id);
  const { world, config, paths, shim } = container;
  const user = findUser(config, paths, exec.user || config.user, exec.user ? [] : config.groups);
  const { facts } = world.node();
  const cgroup = withExistingCgroups(container.cgroupPlan());
  const plan = planExec({ container: config, exec, user, cgroup, node: facts, killOnDisconnect: false });
  const outcome = await shim.exec(await execWithRuntime(config, paths, plan));
  if (!outcome.ok) throw new StartFailure(outcome);
  const { session } = outcome;
  const execId = exec.id ?? randomBytes(execIdBytes).toString('hex');
  container.emit({ type: 'exec_start', execId, argv: exec.argv });
  session.exited.then(
    ({ exitCode }) => container.emit({ type: 'exec_die', execId, exitCode }),
    (error: unknown) => world.log(error, `exec in container ${container.id} failed`),
  );
  return { ...session, id: execId, kill: (signal) => session.kill(signalNumber(signal)) };
}
