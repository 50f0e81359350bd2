/** Finds out whether a port speaks a route's protocol. Opens a connection as the gateway does. */
import type { ListeningPort } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls } from 'node:tls';

const greetingsMax = 16;
/** Below the time that a manager waits for the answer. */
const greetingWaitMs = 2_000;
const answerBytesMax = 2_048;

/** The client's preface and an empty SETTINGS frame. The server's first frame must be SETTINGS too (RFC 9113, 3.4). */
const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
const settingsFrame = { typeAt: 3, type: '\x04' };
/** OpenSSL's errors for an answer that is not TLS. A server that refuses the handshake gives others. */
const notTls = /wrong version number|packet length too long/;
/** How nginx, Apache, Go, Tomcat and Kestrel tell a client that their port is for another protocol. */
const wrongPortPage = /^HTTP\/1\.. 400.*(HTTPS|TLS|SSL|HTTP\/2)/s;

/**
 * A request that asks for nothing: the method is safe, no program has the path, and many servers refuse the expectation
 * before their program sees it. It is well-formed and names the route's host, so that nothing crashes or raises an alarm.
 */
const requestHead = (host: string): string =>
  `OPTIONS /.well-known/enxame-protocol-check HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: enxame\r\n` +
  'X-Forwarded-Proto: https\r\nExpect: nothing\r\nConnection: close\r\n';

/** The greetings that each container has answered, so that its program gets each of them once. */
const answered = new WeakMap<ContainerState['config'], Set<string>>();

/**
 * As `NodeHealth.speaks`. Connects only to ports that the container listens on. `source` is the address from which the
 * gateway connects to tasks.
 */
export async function greet(
  { config }: ContainerState,
  listeners: readonly ListeningPort[],
  greetings: readonly string[],
  source: string,
): Promise<Record<string, boolean>> {
  const { mode, interfaces } = config.network;
  const known = answered.get(config) ?? new Set();
  answered.set(config, known);
  const answers: Record<string, boolean> = {};
  const ask = async (greeting: string): Promise<void> => {
    const [, protocol, port, site] = /^(http|h2c|https):(\d+)(?::([\w.-]+))?$/.exec(greeting) ?? [];
    const listener = listeners.find((each) => String(each.port) === port && !each.isLoopback);
    const host = listener?.address ?? (mode === 'host' ? '127.0.0.1' : interfaces[0]?.address);
    if (listener === undefined || host === undefined) return;
    const key = `${protocol}:${port}`;
    const to = { host, port: listener.port, localAddress: mode === 'host' ? undefined : source };
    const signal = AbortSignal.timeout(greetingWaitMs);
    const answer = known.has(key) || (await speaks(protocol as Protocol, { ...to, signal }, site));
    if (answer) known.add(key);
    if (answer !== undefined) answers[key] = answer;
  };
  await Promise.all(greetings.slice(0, greetingsMax).map(ask));
  return answers;
}

type Protocol = 'http' | 'h2c' | 'https';
type Address = TcpNetConnectOpts & { signal: AbortSignal };

/** Undefined if the port's answers leave it open, or if the signal ends the wait for them. */
export function speaks(protocol: Protocol, to: Address, site = 'localhost'): Promise<boolean | undefined> {
  return protocol === 'http' ? speaksHttp(to, site) : protocol === 'h2c' ? speaksH2c(to) : speaksTls(to);
}

/** False only if the port refuses plain HTTP and is seen to speak something else. */
async function speaksHttp(to: Address, site: string): Promise<boolean | undefined> {
  const isDecided = (text: string): boolean =>
    wrongPortPage.test(text) || (text.length >= 'HTTP/1.1 400'.length && !/^HTTP\/1\.. 400/.test(text));
  const answer = await exchange(to, `${requestHead(site)}\r\n`, isDecided);
  if (answer === undefined) return undefined;
  if (answer.startsWith('HTTP/') && !wrongPortPage.test(answer)) return true;
  // A server may drop the requests that it dislikes, but then it waits for the end of their head.
  if (answer === '' && (await exchange(to, requestHead(site), isDecided)) !== '') return undefined;
  return (await speaksTls(to)) || (await speaksH2c(to)) ? false : undefined;
}

async function speaksH2c(to: Address): Promise<boolean | undefined> {
  const { typeAt, type } = settingsFrame;
  const seen = (await exchange(to, preface, ({ length }) => length > typeAt))?.[typeAt];
  return seen === undefined ? undefined : seen === type;
}

function speaksTls(to: Address): Promise<boolean | undefined> {
  return converse<boolean>(to, (socket, tell) => {
    // No data is exchanged, so it does not matter who the server is.
    connectTls({ socket, rejectUnauthorized: false }, () => tell(true))
      .on('error', ({ message }: Error) =>
        tell(notTls.test(message) ? false : message.includes('alert') ? true : undefined),
      )
      .on('close', () => tell(undefined));
  });
}

/** Returns what the server has sent when that `isEnough`, or when it closes the connection. */
function exchange(to: Address, text: string, isEnough: (answer: string) => boolean) {
  return converse<string>(to, (socket, tell) => {
    let answer = '';
    socket.on('data', (chunk: Buffer) => {
      answer += chunk.toString('latin1');
      if (answer.length >= answerBytesMax || isEnough(answer)) tell(answer.slice(0, answerBytesMax));
    });
    socket.on('close', () => tell(answer));
    socket.write(text, 'latin1');
  });
}

/** Undefined if the connection cannot be opened, or if the signal comes first. */
function converse<T>(
  { signal, ...to }: Address,
  talk: (socket: Socket, tell: (answer: T | undefined) => void) => void,
): Promise<T | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const socket = connect(to);
  return new Promise<T | undefined>((resolve) => {
    const giveUp = (): void => resolve(undefined);
    signal.addEventListener('abort', giveUp);
    socket.on('error', () => undefined).on('close', giveUp);
    socket.once('connect', () => talk(socket.off('close', giveUp), resolve));
  }).finally(() => socket.destroy());
}
