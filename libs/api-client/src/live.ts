/**
 * The messages on the WebSocket at `/enxame/v1/live`, which carries many API requests at once, each on its own channel.
 * Text messages are JSON. A binary message is a channel's id (4 bytes, big-endian) followed by that channel's data.
 */
export const livePath = '/enxame/v1/live';
export const liveProtocol = 'enxame-live';
/** The server sends a heartbeat this often. */
export const liveHeartbeatMs = 5_000;

/** Browsers log in and out here. */
export const sessionPath = '/enxame/v1/session';
/** Carries the key that goes with the session cookie. A WebSocket sends the key as its second protocol instead. */
export const sessionKeyHeader = 'x-enxame-session';

/** Sends the response to a GET now, and again whenever it differs. */
export interface WatchRequest {
  type: 'watch';
  id: number;
  path: string;
  /** The refresh interval for data that changes without a write to the cluster's state, such as CPU use. Default: 15 */
  everySeconds?: number;
  /** Set to false if writes to the cluster's state need not trigger a refresh. */
  onChange?: boolean;
}

/** Sends one request and streams its response. With `upgrade`, data flows both ways, as for `/exec/ID/start`. */
export interface StreamRequest {
  type: 'stream';
  id: number;
  method: string;
  path: string;
  body?: string;
  upgrade?: boolean;
}

export type LiveRequest = WatchRequest | StreamRequest | { type: 'close'; id: number };

export type LiveMessage =
  | { type: 'heartbeat'; nowMs: number }
  /** `body` is present for a watch, and follows in binary messages for a stream. */
  | { type: 'response'; id: number; status: number; body?: string }
  | { type: 'end'; id: number };

export function liveFrame(id: number, data: Uint8Array): Uint8Array<ArrayBuffer> {
  const frame = new Uint8Array(4 + data.length);
  new DataView(frame.buffer).setUint32(0, id);
  frame.set(data, 4);
  return frame;
}
