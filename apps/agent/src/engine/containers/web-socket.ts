/**
 * Wraps the server side of a WebSocket in a stream. Reads return the client's input, and writes become binary messages.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { createWebSocketStream, WebSocket, WebSocketServer } from 'ws';

/** Limit of a WebSocket message from a client; terminals send a few bytes at a time. */
const messageBytesMax = 1024 * 1024;
const normalClosure = 1000;

class TerminalSocket extends WebSocket {
  connection: Duplex | undefined;

  /**
   * Always sends a close code, because browsers otherwise treat the close as unclean. Does not wait for the client's
   * reply.
   */
  override close(code = normalClosure, reason?: string | Buffer): void {
    super.close(code, reason);
    this.connection?.end();
  }
}

const server = new WebSocketServer({
  noServer: true,
  clientTracking: false,
  maxPayload: messageBytesMax,
  WebSocket: TerminalSocket,
});

/** If the request is not a valid WebSocket upgrade, an error is sent and the connection is closed. */
export function openWebSocket(request: IncomingMessage, connection: Duplex): Duplex {
  let stream = connection;
  server.handleUpgrade(request, connection, Buffer.alloc(0), (socket) => {
    socket.connection = connection;
    // A WebSocket cannot be half-open (RFC 6455, 5.5.1).
    stream = createWebSocketStream(socket, { allowHalfOpen: false });
  });
  return stream;
}
