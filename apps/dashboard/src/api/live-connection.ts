/** A WebSocket with multiplexed channels. It reconnects automatically, and finds out why the connection was lost. */
import {
  ApiError,
  liveFrame,
  liveHeartbeatMs,
  type LiveMessage,
  type StreamRequest,
  type WatchRequest,
} from '#libs/api-client';
import { signal } from '@preact/signals';

export type ConnectionState = 'connecting' | 'live' | 'unreachable' | 'no-quorum';

/** The part of a WebSocket that the connection uses. */
interface Socket {
  onmessage: ((event: never) => void) | null;
  onclose: ((event: never) => void) | null;
  send(data: string | ReturnType<typeof liveFrame>): void;
  close(): void;
}

interface Browser {
  /** Asks the manager who is logged in. */
  identify(): Promise<void>;
  openSocket(): Socket;
  endSession(): void;
}

export interface ChannelListener {
  response(status: number, body?: string): void;
  data?(chunk: Uint8Array): void;
  /** Also called when the connection is lost, but not after `close()`. */
  end?(): void;
}

export interface Channel {
  write(data: Uint8Array): void;
  close(): void;
}

const retryMs = { first: 250, max: 3_000 };
const silenceMsMax = 2.5 * liveHeartbeatMs;

export type Connection = ReturnType<typeof createConnection>;

export function createConnection(browser: Browser) {
  const connectionState = signal<ConnectionState>('connecting');
  /** When the data on screen was last known to be current. Undefined while the data is current. */
  const staleSinceMs = signal<number | undefined>(undefined);

  let clockOffsetMs = 0;
  /** The current time by the manager's clock, which all timestamps on the screens come from. */
  const nowMs = (): number => Date.now() + clockOffsetMs;

  const listeners = new Map<number, ChannelListener>();
  let socket: Socket | undefined;
  let lastId = 0;

  /** May be called only while `connectionState` is `live`. */
  function openChannel(
    request: Omit<WatchRequest, 'id'> | Omit<StreamRequest, 'id'>,
    listener: ChannelListener,
  ): Channel {
    const id = ++lastId;
    listeners.set(id, listener);
    socket?.send(JSON.stringify({ ...request, id }));
    return {
      write: (data) => void (listeners.has(id) && socket?.send(liveFrame(id, data))),
      close: () => void (listeners.delete(id) && socket?.send(JSON.stringify({ type: 'close', id }))),
    };
  }

  /** Resolves when the session has ended. */
  async function stayConnected(): Promise<void> {
    for (let waitMs = retryMs.first; ; waitMs = Math.min(2 * waitMs, retryMs.max)) {
      try {
        // Send a plain request first, because a browser does not tell why a WebSocket was refused.
        await browser.identify();
        if (await connect()) waitMs = retryMs.first;
        else connectionState.value = 'unreachable';
      } catch (error) {
        const status = error instanceof ApiError ? error.status : 0;
        if (status === 401) return browser.endSession();
        connectionState.value = status === 503 ? 'no-quorum' : 'unreachable';
      }
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  /** Resolves when the connection is lost. The result is true if any message was received. */
  function connect(): Promise<boolean> {
    const own = browser.openSocket();
    return new Promise((resolve) => {
      let heardAtMs: number | undefined;
      const lose = (): void => {
        clearTimeout(watchdog);
        own.onmessage = own.onclose = null;
        own.close();
        socket = undefined;
        if (heardAtMs !== undefined) {
          staleSinceMs.value = heardAtMs;
          connectionState.value = 'connecting';
        }
        const open = [...listeners.values()];
        listeners.clear();
        for (const listener of open) listener.end?.();
        resolve(heardAtMs !== undefined);
      };
      let watchdog = setTimeout(lose, silenceMsMax);
      own.onclose = lose;
      own.onmessage = ({ data }: { data: string | ArrayBuffer }) => {
        clearTimeout(watchdog);
        watchdog = setTimeout(lose, silenceMsMax);
        socket = own;
        if (typeof data === 'string') receive(JSON.parse(data) as LiveMessage);
        else listeners.get(new DataView(data).getUint32(0))?.data?.(new Uint8Array(data, 4));
        heardAtMs = nowMs();
      };
    });
  }

  function receive(message: LiveMessage): void {
    if (message.type === 'heartbeat') {
      clockOffsetMs = message.nowMs - Date.now();
      staleSinceMs.value = undefined;
      connectionState.value = 'live';
      return;
    }
    const listener = listeners.get(message.id);
    if (message.type === 'response') return listener?.response(message.status, message.body);
    listeners.delete(message.id);
    listener?.end?.();
  }

  return { connectionState, staleSinceMs, nowMs, openChannel, stayConnected };
}
