/** Finds out whether a port speaks a route's protocol. Opens a connection as the gateway does, and sends no request. */
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls } from 'node:tls';

/** The client's preface and an empty SETTINGS frame. The server's first frame must be SETTINGS too (RFC 9113, 3.4). */
const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
const settingsFrame = { typeAt: 3, type: 4 };
/** OpenSSL's errors for an answer that is not TLS. A server that refuses the handshake gives others. */
const notTls = /wrong version number|packet length too long/;

/** Undefined if the port gives no answer within `waitMs`. */
export async function speaks(
  protocol: 'h2c' | 'https',
  to: TcpNetConnectOpts,
  waitMs: number,
): Promise<boolean | undefined> {
  const socket = connect(to);
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise<boolean | undefined>((resolve) => {
      timer = setTimeout(resolve, waitMs, undefined);
      socket.on('error', () => resolve(undefined));
      socket.once('connect', () => (protocol === 'h2c' ? greetH2c : greetTls)(socket, resolve));
    });
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

type Tell = (answer: boolean | undefined) => void;

function greetH2c(socket: Socket, tell: Tell): void {
  let answer = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    answer = Buffer.concat([answer, chunk]);
    if (answer.length > settingsFrame.typeAt) tell(answer[settingsFrame.typeAt] === settingsFrame.type);
  });
  socket.on('close', () => tell(undefined));
  socket.write(preface, 'latin1');
}

function greetTls(socket: Socket, tell: Tell): void {
  // No data is exchanged, so it does not matter who the server is.
  connectTls({ socket, rejectUnauthorized: false }, () => tell(true))
    .on('error', ({ message }: Error) =>
      tell(notTls.test(message) ? false : message.includes('alert') ? true : undefined),
    )
    .on('close', () => tell(undefined));
}
