/**
 * Finds the containers of build steps again after the agent was killed. Until its step ends, such a container is named
 * after its own ID. No user's container has such a name by chance, because users do not choose IDs.
 */
import type { ContainerId } from '#libs/model';
import type { ContainerRuntime } from '#libs/runtime';
import { randomBytes } from 'node:crypto';

const nameDuringStep = (id: ContainerId): string => `enxame-build-${id.slice(0, 12)}`;

export function newStepContainer(): { id: ContainerId; name: string } {
  const id = randomBytes(32).toString('hex') as ContainerId;
  return { id, name: nameDuringStep(id) };
}

/** Renames the container of a step that has ended, so that it stays for inspection when the agent restarts. */
export async function keepStepContainer(
  runtime: Pick<ContainerRuntime, 'rename'>,
  id: ContainerId,
): Promise<void> {
  // A user may have removed the container already, and that must not replace the step's own result.
  await runtime.rename(id, `${nameDuringStep(id)}-ended`).catch(() => undefined);
}

/** Removes the containers of steps that a killed agent left behind. Call it before the first build starts. */
export async function removeInterruptedSteps(deps: {
  runtime: Pick<ContainerRuntime, 'list'>;
  remove(id: ContainerId): Promise<void>;
  log(error: unknown, what: string): void;
}): Promise<void> {
  const left = deps.runtime.list().filter(({ config }) => config.name === nameDuringStep(config.id));
  for (const { config } of left) {
    try {
      await deps.remove(config.id);
    } catch (error) {
      deps.log(error, `cannot remove container ${config.name} of an interrupted build`);
    }
  }
}
