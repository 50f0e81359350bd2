/**
 * A test start that involves no user's image or command: it writes a file to the node's disk, and starts a process with
 * its own namespaces and an overlay root. It shows whether a failed start is the node's fault or the container's.
 */
import { EnxameError } from '#libs/model';
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LauncherClient } from '../launcher/client.js';
import { createShimClient } from '../launcher/shim-client.js';
import { planProbe } from '../plan/held-root-plan.js';

/** About what a container's start writes. */
const writtenBytes = 1 << 20;
const sigkill = 9;

/** Throws with the reason if the node cannot start containers. Calls must not overlap. */
export async function probeStart(
  launcher: Pick<LauncherClient, 'launch'>,
  { stateDir, runDir }: { stateDir: string; runDir: string },
): Promise<void> {
  const folder = join(stateDir, 'start-probe');
  const [lowerDir, upperDir, workDir, mountPoint] = ['lower', 'upper', 'work', 'root'].map((name) =>
    join(folder, name),
  ) as [string, string, string, string];
  const shim = { socketPath: join(runDir, 'start-probe.sock'), exitPath: join(folder, 'exit.json') };
  const end = async (): Promise<void> => {
    const client = createShimClient(shim);
    await client.signal(sigkill);
    await client.wait();
  };
  // An agent that was killed may have left its probe running.
  if (existsSync(shim.socketPath)) await end().catch(() => undefined);
  await rm(shim.socketPath, { force: true });
  await rm(folder, { recursive: true, force: true });
  try {
    for (const made of [lowerDir, upperDir, workDir, mountPoint]) await mkdir(made, { recursive: true });
    await writeFile(join(lowerDir, 'data'), Buffer.alloc(writtenBytes, 1), { flush: true });
    const operations = planProbe({ lowerDirs: [lowerDir], upperDir, workDir, mountPoint });
    const launched = await launcher.launch({ id: 'start-probe', shim: { ...shim, held: true }, operations });
    if (!launched.ok) throw new EnxameError('failed-precondition', launched.message);
    await end();
  } finally {
    await rm(folder, { recursive: true, force: true });
    await rm(shim.socketPath, { force: true });
  }
}
