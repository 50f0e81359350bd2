/** The tab's one connection to the manager. */
import { livePath, liveProtocol } from '#libs/api-client';
import { createConnection } from './live-connection.js';
import { api, endSession, identity, sessionKey } from './session.js';

export type { Channel, ConnectionState } from './live-connection.js';

export const { connectionState, staleSinceMs, nowMs, openChannel, stayConnected } = createConnection({
  async identify() {
    identity.value = await api.call('whoami', { signal: AbortSignal.timeout(30_000) });
  },
  openSocket() {
    const url = `${location.origin.replace(/^http/, 'ws')}${livePath}`;
    const socket = new WebSocket(url, [liveProtocol, sessionKey() ?? 'none']);
    socket.binaryType = 'arraybuffer';
    return socket;
  },
  endSession,
});
