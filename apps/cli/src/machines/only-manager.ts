/** Brings back a cluster's only manager after a failed upgrade or an uninstallation, by installing a package on it. */
import type { DockerNode } from '#libs/api-client';
import { describeError } from '#libs/model';
import { UserError } from '../user-error.js';
import { requireContainersStart } from './cluster-judge.js';
import type { OnlyManagerDown } from './find-cluster.js';
import { callNode, machineAt } from './machine.js';
import { confirm, refusal, runStep } from './run-steps.js';
import { hasTarget, installationOf, type Target } from './upgrade-plan.js';
import { waitForNode } from './wait-for-node.js';

const startWaitMs = 120_000;
const reconnectWaitMs = 30_000;

export async function reinstallOnlyManager(
  down: OnlyManagerDown,
  target: Target,
  options: { yes: boolean },
): Promise<void> {
  const { host, name, version } = down.machine;
  if (hasTarget(down.machine, target)) throw down;
  const step = installationOf(down.machine, target);
  if (typeof step === 'string') throw refusal([down.message, step]);
  console.error(
    `Warning: the cluster's only manager, ${name}, does not respond, so it is installed first. It will not start if its data needs a newer version than ${target.version}.`,
  );
  await confirm([step], options);
  const machine = machineAt(host);
  await runStep(step, machine);
  const nodes = (): Promise<DockerNode[]> => callNode(machine, 'GET', '/nodes');
  const isReady = ({ Status }: DockerNode): boolean => Status.State === 'ready';
  try {
    await waitForNode('the manager to start', startWaitMs, async () =>
      (await nodes()).find((node) => node.ManagerStatus !== undefined && isReady(node)),
    );
    await requireContainersStart(machine);
  } catch (error) {
    const before = version === undefined ? '' : ` It had version ${version} before.`;
    throw new UserError(
      `Enxame ${target.version} is installed on ${name}, but does not work: ${describeError(error)}\nSee journalctl -u enxame there.${before}`,
    );
  }
  // Ignore a timeout, because the caller's plan reports the nodes that have not reconnected.
  await waitForNode(
    'the other nodes',
    reconnectWaitMs,
    async () => (await nodes()).every(isReady) || undefined,
  ).catch(() => undefined);
}
