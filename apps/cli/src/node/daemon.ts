/** `enxame daemon`: this process becomes the agent of the machine's node. */
import { fileURLToPath } from 'node:url';
import { UserError } from '../user-error.js';

export async function runDaemon(options: { config?: string }): Promise<void> {
  if (process.getuid?.() !== 0) {
    throw new UserError(
      'the node must run as root to create namespaces, mounts and cgroups. Run: sudo enxame daemon',
    );
  }
  const agent = new URL('./agent.js', import.meta.url);
  const given = options.config === undefined ? [] : ['--config', options.config];
  process.argv = [process.execPath, fileURLToPath(agent), ...given];
  await import(agent.href);
}
