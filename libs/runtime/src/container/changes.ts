/** `docker rename` and `update`, and changes of a container's networks. */
import { applyLimits } from '../cgroup/apply-limits.js';
import type { ContainerChange, ContainerConfig } from '../contract.js';
import type { Container } from './container.js';
import { updateNames } from './names.js';

export function renameContainer(container: Container, name: string): Promise<void> {
  return container.change(async () => {
    const { config, kept } = container;
    await kept.save({ config: { ...config, name } });
    container.emit({ type: 'rename', oldName: config.name });
  });
}

export function updateContainer(container: Container, change: ContainerChange): Promise<void> {
  return container.change(async () => {
    const config = { ...container.config, ...change };
    const cgroup = container.cgroupPlan(config);
    if (container.isRunning && change.resources !== undefined)
      await applyLimits(cgroup, await container.pids());
    if (container.isRunning && change.network !== undefined) await updateNamesOf(container, config);
    await container.kept.save({ config });
    if (change.restart?.name === 'no') container.restarts.cancel();
    container.emit({ type: change.network === undefined ? 'update' : 'networks' });
  });
}

async function updateNamesOf(container: Container, now: ContainerConfig): Promise<void> {
  const { config: before, paths, shim, world } = container;
  try {
    await updateNames({ before, now, paths, shim, resolverSocket: world.resolverSocket });
  } catch (error) {
    // Only log the error, because the network change itself has succeeded. This happens, for example, if the shim has
    // kept running through upgrades and cannot open a resolver.
    world.log(error, `cannot set up DNS for container ${container.id}`);
  }
}
