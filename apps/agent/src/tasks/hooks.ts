/** Runs a task's `post_start` or `pre_stop` commands in its container. */
import { untilAborted } from '#libs/concurrency';
import {
  describeError,
  hooksIn,
  isCommandRun,
  type ContainerId,
  type HookStage,
  type RevisionItem,
  type TaskHook,
} from '#libs/model';
import type { TaskDependencies } from './dependencies.js';

const keys = { postStart: 'post_start', preStop: 'pre_stop' } as const;
const outputLengthMax = 2_000;

/** Returns no hooks for a command of `enxame run`, which only inherits its service's variables. */
export function hooksOf(revision: RevisionItem | undefined, stage: HookStage): TaskHook[] {
  if (revision === undefined || isCommandRun({ Labels: revision.serviceLabels })) return [];
  return hooksIn(revision.taskTemplate.ContainerSpec?.Env, stage);
}

/**
 * Stops at the first failure or at the signal, and returns what went wrong. The command's output goes only to the node's
 * log, because viewers and alerts see a task's error.
 */
export async function runHooks(
  { runtime, log }: Pick<TaskDependencies, 'runtime' | 'log'>,
  {
    containerId,
    revision,
    stage,
  }: { containerId: ContainerId; revision: RevisionItem | undefined; stage: HookStage },
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const [index, hook] of hooksOf(revision, stage).entries()) {
    const {
      command: argv,
      environment: env = [],
      workingDir: workdir = '',
      user = '',
      privileged = false,
    } = hook;
    let output = '';
    let fault: string | undefined;
    try {
      const session = await runtime.exec(containerId, {
        argv,
        env,
        workdir,
        user,
        privileged,
        tty: false,
        attachStdin: false,
      });
      for (const stream of [session.stdout, session.stderr])
        stream
          .on('error', () => undefined)
          .on('data', (chunk) => (output = `${output}${chunk}`.slice(-outputLengthMax)));
      const exit = await Promise.race([session.exited, untilAborted(signal)]);
      if (!exit) fault = 'did not finish';
      else if (exit.exitCode !== 0) fault = `exited with code ${exit.exitCode}`;
    } catch (error) {
      fault = `did not start: ${describeError(error)}`;
    }
    if (fault === undefined) continue;
    const message = `${keys[stage]}[${index}] (${argv[0]}) ${fault}`;
    log('warn', message, { service: revision?.serviceName, container: containerId, output });
    return message;
  }
  return undefined;
}
