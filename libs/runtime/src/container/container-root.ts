/** A container's files as it sees them itself, for `docker cp`, `diff` and `export`. */
import { requireAnswer } from '#libs/files';
import { existsSync } from 'node:fs';
import { requireAnswers } from '../volumes/mounted-paths.js';
import type { Container } from './container.js';
import { withHeldRoot, type HeldRootOptions, type RootView, type UseRoot } from './held-root.js';

/**
 * Calls `use` with the container's root. The `whole` view of a running container is its live root. While the `whole`
 * view of a stopped container is in use, the container cannot be started.
 */
export async function withRoot<T>(container: Container, view: RootView, use: UseRoot<T>): Promise<T> {
  container.requirePresent();
  const { world, roots } = container;
  const held = (options: HeldRootOptions): Promise<T> => withHeldRoot(world, container.config, options, use);
  if (view !== 'whole') {
    const running = view === 'own' && container.isRunning ? { pid: container.pid } : {};
    return roots.use(() => held({ view, ...running }));
  }
  // Check that the mounts respond. Callers use synchronous file calls, so a share that hangs would stop the agent.
  for (const mount of container.config.mounts)
    if (mount.type === 'bind') await requireAnswer(mount.source);
    else if (mount.type === 'volume') await requireAnswers(mount.source);
  const asItIs = (): Promise<T> => use(`/proc/${container.pid}/root`, container.config.userNamespace);
  if (container.isRunning && existsSync(`/proc/${container.pid}/root/`)) return asItIs();
  // If the container still counts as running, its process has just exited. Wait until the shim reports that.
  if (container.isRunning) await container.wait();
  return container.change(() => (container.isRunning ? asItIs() : held({ view })));
}
