/**
 * Opens the keys that encrypt this manager's Raft log. Reads them from disk, creates them, or waits for the unlock key
 * if they are locked.
 */
import { listenUnix } from '#libs/files';
import type { Log } from '#libs/log';
import { EnxameError, invalidArgument, managerLockedFile, swarmLocked, type NodeConfig } from '#libs/model';
import { createApiServer } from '#libs/docker-api';
import { makeStorageKey, readStorageKeys, writeStorageKeys, type KeyRing, type StorageKeys } from '#libs/pki';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';

export interface OpenedKeys extends KeyRing {
  /** The key that decrypts the key file. Undefined while the file is not sealed. */
  unlockKey: string | undefined;
}

/** Returns the current and the earlier unlock keys. The node's private key may be sealed with any of them. */
export function unlockKeysOf({ unlockKey, earlierUnlockKeys }: OpenedKeys): string[] {
  return unlockKey === undefined ? [...earlierUnlockKeys] : [unlockKey, ...earlierUnlockKeys];
}

type LockConfig = Pick<NodeConfig, 'stateDir' | 'managerSocket'>;

export async function openStorageKeys(config: LockConfig, log: Log): Promise<OpenedKeys> {
  const lockedFile = managerLockedFile(config);
  rmSync(lockedFile, { force: true });
  const found = readStorageKeys(config.stateDir);
  if (found?.kind === 'open') {
    const { kind: _open, ...ring } = found;
    return { ...ring, unlockKey: undefined };
  }
  if (found === undefined) {
    const ring = { keys: [makeStorageKey()], earlierUnlockKeys: [] };
    writeStorageKeys(config.stateDir, ring, undefined);
    return { ...ring, unlockKey: undefined };
  }
  writeFileSync(lockedFile, '');
  log('warn', 'this manager is locked', { unlock: 'docker swarm unlock' });
  const opened = await waitForUnlock(config, found, log);
  rmSync(lockedFile, { force: true });
  log('info', 'this manager was unlocked');
  return opened;
}

/** Serves the API's socket until a client supplies the unlock key. */
async function waitForUnlock(
  { managerSocket }: LockConfig,
  locked: Extract<StorageKeys, { kind: 'locked' }>,
  log: Log,
): Promise<OpenedKeys> {
  let unlocked: (opened: OpenedKeys) => void = () => undefined;
  const opened = new Promise<OpenedKeys>((resolve) => (unlocked = resolve));
  const api = createApiServer({
    routes: [
      {
        method: 'POST',
        path: '/swarm/unlock',
        handler: async (request, response) => {
          const { UnlockKey } = ((await request.json()) ?? {}) as { UnlockKey?: unknown };
          if (typeof UnlockKey !== 'string') {
            throw invalidArgument('invalid UnlockKey: must be a string');
          }
          const ring = locked.open(UnlockKey);
          response.empty(200);
          unlocked({ ...ring, unlockKey: UnlockKey.trim() });
        },
      },
    ],
    fallback: () => Promise.reject(new EnxameError('not-manager', swarmLocked)),
    log: (error, what) => log('error', 'request failed', { request: what, error }),
  });
  const server = createServer();
  api.attach(server);
  rmSync(managerSocket, { force: true });
  await listenUnix(server, managerSocket, { mode: 0o600 });
  const result = await opened;
  // Let the response be sent before its connection is closed.
  await new Promise((resolve) => setImmediate(resolve));
  await api.close();
  return result;
}
