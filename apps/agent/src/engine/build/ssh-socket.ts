/** `RUN --mount=type=ssh`: a socket on the node whose connections lead to the client's SSH agent. */
import { chmod, chown, mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline, type Duplex } from 'node:stream';

const connectionsMax = 64;

export async function openAgentSocket(
  connect: () => Duplex,
  { mode, uid, gid }: { mode: number; uid: number; gid: number },
): Promise<{ path: string; close(): void }> {
  const folder = await mkdtemp(join(tmpdir(), 'enxame-ssh-'));
  const path = join(folder, 'agent');
  const server = createServer((socket) => {
    try {
      // A broken connection closes its other end; there is nothing else to report.
      pipeline(socket, connect(), socket, () => undefined);
    } catch {
      // The client has gone while the step still runs.
      socket.destroy();
    }
  });
  server.maxConnections = connectionsMax;
  const close = (): void => {
    server.close();
    void rm(folder, { recursive: true, force: true });
  };
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(path, resolve);
    });
    await chown(path, uid, gid);
    await chmod(path, mode);
  } catch (error) {
    close();
    throw error;
  }
  return { path, close };
}
