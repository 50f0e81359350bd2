/** Finds out whether a port speaks a route's protocol. Opens a connection as the gateway does. */
import { onlyIpv6, type ListeningPort } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';

const greetingsMax = 16;
/** The total is below the time that a manager waits for the answer. */
const waitMsMax = { connection: 1_000, total: 2_500 };
const answerBytesMax = 2_048;

/** The client's preface and an empty SETTINGS frame. The server's first frame must be SETTINGS too (RFC 9113, 3.4). */
const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
const settingsFrame = { typeAt: 3, type: '\x04' };
/**
 * Like the gateway, offers both versions of HTTP, names no server and verifies none. Accepts every version and cipher
 * that the gateway might.
 */
const tlsOptions: ConnectionOptions = {
  rejectUnauthorized: false,
  ALPNProtocols: ['h2', 'http/1.1'],
  minVersion: 'TLSv1',
  ciphers: 'DEFAULT:@SECLEVEL=0',
};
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
    if (listener === undefined || host === undefined || host === onlyIpv6) return;
    const key = `${protocol}:${port}`;
    const to = { host, port: listener.port, localAddress: mode === 'host' ? undefined : source };
    const limits = { waitMs: waitMsMax.connection, signal: AbortSignal.timeout(waitMsMax.total) };
    const answer = known.has(key) || (await speaks(protocol as Protocol, { ...to, ...limits }, site));
    if (answer) known.add(key);
    if (answer !== undefined) answers[key] = answer;
  };
  await Promise.all(greetings.slice(0, greetingsMax).map(ask));
  return answers;
}

type Protocol = 'http' | 'h2c' | 'https';
/** `waitMs` limits each connection, and `signal` all of them. */
type Address = TcpNetConnectOpts & { waitMs: number; signal: AbortSignal };

/** Undefined if the port's answers leave it open. */
export async function speaks(
  protocol: Protocol,
  to: Address,
  site = 'localhost',
): Promise<boolean | undefined> {
  if (protocol === 'http') return speaksHttp(to, site);
  // These greetings are the gateway's own, so a server that refuses one, or hangs up, does the same to the gateway.
  const ask = async (): Promise<boolean | 'silent' | undefined> => {
    const answer = await (protocol === 'h2c' ? greetH2c : greetTls)(to);
    return answer === undefined || answer === 'silent' ? answer : answer === 'accepts';
  };
  const answer = await ask();
  if (answer !== 'silent') return answer;
  // The server may be busy, or be waiting for the end of a line of plain HTTP.
  if (!(await speaksHttp(to, site))) return undefined;
  const again = await ask();
  return again === 'silent' ? false : again;
}

/** False only if the port refuses plain HTTP and is seen to speak something else. */
async function speaksHttp(to: Address, site: string): Promise<boolean | undefined> {
  const isDecided = (text: string): boolean =>
    wrongPortPage.test(text) || (text.length >= 'HTTP/1.1 400'.length && !/^HTTP\/1\.. 400/.test(text));
  const answer = await exchange(to, `${requestHead(site)}\r\n`, isDecided);
  if (typeof answer !== 'object') return undefined;
  if (answer.text.startsWith('HTTP/') && !wrongPortPage.test(answer.text)) return true;
  // A server may drop the requests that it dislikes, but then it waits for the end of their head.
  if (answer.text === '' && typeof (await exchange(to, requestHead(site), isDecided)) !== 'object')
    return undefined;
  const tls = await greetTls(to);
  return tls === 'accepts' || tls === 'alerts' || (await greetH2c(to)) === 'accepts' ? false : undefined;
}

/** `alerts`: the server speaks TLS, but not with this client. */
type Reaction = 'accepts' | 'alerts' | 'refuses' | 'silent' | undefined;

async function greetH2c(to: Address): Promise<Reaction> {
  const { typeAt, type } = settingsFrame;
  const answer = await exchange(to, preface, ({ length }) => length > typeAt);
  if (typeof answer !== 'object') return answer;
  return answer.text[typeAt] === type ? 'accepts' : 'refuses';
}

function greetTls(to: Address): Promise<Reaction> {
  return converse<Reaction>(to, (socket, tell) => {
    let reaction: Reaction = 'refuses';
    const tls = connectTls({ socket, ...tlsOptions }, () => {
      reaction = 'accepts';
      // In TLS 1.3, a server that wants a client's certificate says so only now. Most others send a session ticket.
      setTimeout(tell, tls.getProtocol() === 'TLSv1.3' ? to.waitMs / 5 : 0, reaction).unref();
      tls.once('session', () => tell(reaction)).resume();
    });
    tls.on('error', ({ message }: Error) => tell(message.includes('alert') ? 'alerts' : reaction));
    tls.on('close', () => tell(reaction));
  });
}

/** Returns what the server has sent when that `isEnough`, or when it closes the connection. */
function exchange(to: Address, greeting: string, isEnough: (answer: string) => boolean) {
  return converse<{ text: string }>(to, (socket, tell) => {
    let text = '';
    socket.on('data', (chunk: Buffer) => {
      text = (text + chunk.toString('latin1')).slice(0, answerBytesMax);
      if (text.length === answerBytesMax || isEnough(text)) tell({ text });
    });
    socket.on('close', () => tell({ text }));
    socket.write(greeting, 'latin1');
  });
}

/** Undefined if the connection cannot be opened, or if the signal comes first. */
function converse<T>(
  { signal, waitMs, ...to }: Address,
  talk: (socket: Socket, tell: (answer: T) => void) => void,
): Promise<T | 'silent' | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const socket = connect(to);
  return new Promise<T | 'silent' | undefined>((resolve) => {
    const giveUp = (): void => resolve(undefined);
    signal.addEventListener('abort', giveUp);
    socket.on('error', () => undefined).on('close', giveUp);
    socket.once('connect', () => {
      setTimeout(resolve, waitMs, 'silent').unref();
      talk(socket.off('close', giveUp), resolve);
    });
  }).finally(() => socket.destroy());
}
