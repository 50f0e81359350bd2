/** Finds out whether a port speaks a route's protocol. Opens a connection as the gateway does. */
import {
  isMissingPage,
  onlyIpv6,
  redirectLoopStatus,
  type ListeningPort,
  type NodeHealth,
} from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';

const greetingsMax = 16;
/** `opening` is added for a connection to open. `question` is below the time that a manager waits for the answer. A greeting goes on after that. */
const waitMsMax = { connection: 1_000, opening: 1_500, question: 2_500, request: 30_000, total: 60_000 };
const redirectsMax = 3;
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
const requestHead = (host: string, method: 'OPTIONS' | 'GET' = 'OPTIONS'): string =>
  `${method} /.well-known/enxame-protocol-check HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: enxame\r\n` +
  `X-Forwarded-Proto: https\r\n${method === 'GET' ? '' : 'Expect: nothing\r\n'}Connection: close\r\n`;

/** Null if the port has stayed silent or hung up in every protocol, and undefined if its answers leave it open. */
type Answer = boolean | null | undefined;

interface Greeted {
  /** The greeting whose answer nobody has got yet. The next one starts afresh, because a program may stop answering. */
  pending?: Promise<Answer>;
  wasReached?: boolean;
  hasSpoken?: boolean;
  /** Of the last answer to `GET /`. */
  status?: number;
}

/** For each container, by `PROTOCOL:PORT`. */
const greeted = new WeakMap<ContainerState['config'], Map<string, Greeted>>();

/** As `NodeHealth.spoke`. */
export function spokenBy({ config }: ContainerState): string[] {
  return [...(greeted.get(config) ?? [])].flatMap(([key, { hasSpoken }]) => (hasSpoken ? key : []));
}

/** As `NodeHealth.rootStatuses`. */
export function rootStatusesOf({ config }: ContainerState): Record<string, number> {
  return Object.fromEntries(
    [...(greeted.get(config) ?? [])].flatMap(([key, { status }]) => {
      const [protocol, port = ''] = key.split(':');
      return protocol === 'root' && status !== undefined ? [[port, status]] : [];
    }),
  );
}

/**
 * As `NodeHealth.speaks`. Connects only to ports that the container listens on. `source` is the address from which the
 * gateway connects to tasks.
 */
export async function greet(
  { config, health }: ContainerState,
  listeners: readonly ListeningPort[],
  greetings: readonly string[],
  source: string,
): Promise<NonNullable<NodeHealth['speaks']>> {
  const { mode, interfaces } = config.network;
  const known = greeted.get(config) ?? new Map<string, Greeted>();
  greeted.set(config, known);
  const answers: NonNullable<NodeHealth['speaks']> = {};
  const ask = async (greeting: string): Promise<void> => {
    const [, protocol, port, site] =
      /^(http|h2c|https|ready|works|root|page):(\d+)(?::([\w.-]+(?:\/[\w./~!-]*)?))?$/.exec(greeting) ?? [];
    // This one stands in for a health check, and the image may have one that the leader does not know of.
    if (protocol === 'works' && health.status !== 'none') return;
    const listener = listeners.find((each) => String(each.port) === port && !each.isLoopback);
    const host = listener?.address ?? (mode === 'host' ? '127.0.0.1' : interfaces[0]?.address);
    if (listener === undefined || host === undefined || host === onlyIpv6) return;
    const key = `${protocol}:${port}`;
    const to = { host, port: listener.port, localAddress: mode === 'host' ? undefined : source };
    const state = known.get(key) ?? {};
    known.set(key, state);
    const limits = {
      waitMs: waitMsMax.connection,
      requestMs: waitMsMax.request,
      wasReached: state.wasReached,
    };
    state.pending ??= speaks(
      protocol as Protocol,
      { ...to, ...limits, signal: AbortSignal.timeout(waitMsMax.total) },
      site,
      (status) => (state.status = status),
    );
    const { pending } = state;
    const answer = await Promise.race([pending, sleep(waitMsMax.question, 'late' as const, { ref: false })]);
    if (answer !== 'late' && state.pending === pending) delete state.pending;
    state.wasReached ||= answer !== 'late' && answer !== undefined;
    state.hasSpoken ||= answer === true;
    if (answer !== undefined) answers[key] = answer === 'late' ? null : answer;
  };
  await Promise.all(greetings.slice(0, greetingsMax).map(ask));
  return answers;
}

type Protocol = 'http' | 'h2c' | 'https' | 'ready' | 'works' | 'root' | 'page';
/** `waitMs` limits each connection, `requestMs` the one with a `GET` request, and `signal` all of them. */
type Address = TcpNetConnectOpts & {
  waitMs: number;
  requestMs?: number;
  signal: AbortSignal;
  /** An earlier connection was opened. If this one is not, the program has let its queue of connections fill up. */
  wasReached?: boolean;
};

export async function speaks(
  protocol: Protocol,
  to: Address,
  site = 'localhost',
  onStatus?: (status: number) => void,
): Promise<Answer> {
  if (protocol === 'http') return speaksHttp(to, site);
  if (protocol === 'ready' || protocol === 'works' || protocol === 'root' || protocol === 'page') {
    const status = await rootStatus(to, site);
    if (typeof status !== 'number') return status;
    onStatus?.(status);
    return status < 500 && !(protocol === 'page' && isMissingPage(status));
  }
  // These greetings are the gateway's own, so a server that refuses one does the same to the gateway.
  const ask = protocol === 'h2c' ? greetH2c : greetTls;
  const first = await ask(to);
  if (first !== 'silent' && first !== 'hangs-up') return first && first === 'accepts';
  // The program may still be loading. Its silence is a refusal only if it reacts to another protocol.
  const http = await speaksHttp(to, site);
  if (http === null) return null;
  const again = await ask(to);
  return again === 'silent' && !http ? null : again && again === 'accepts';
}

/**
 * As at a gateway, anything but an HTTP answer counts as 502. A route's site has a path, then `!PATH` for each that
 * another service has, and its clients name no port.
 * Redirects are followed, because many programs answer `/` with one before they do any work.
 */
async function rootStatus(to: Address, asked: string): Promise<number | null | undefined> {
  const [site = '', ...foreignPaths] = asked.split('!');
  const isRoute = site.includes('/');
  const [firstHost = '', firstPath = '/'] = isRoute ? site.split(/(?=\/)(.*)/) : [`${site}:${to.port}`];
  const headers = `User-Agent: enxame\r\nAccept: */*\r\n${isRoute ? 'X-Forwarded-Proto: https\r\n' : ''}Connection: close\r\n`;
  const pages = new Map([[firstHost + firstPath, { host: firstHost, path: firstPath }]]);
  const scheme = isRoute ? 'https:' : 'http:';
  let [status, mayLoop] = [502, true];
  for (const { host, path } of pages.values()) {
    const answer = await exchange(
      { ...to, waitMs: to.requestMs ?? to.waitMs },
      `GET ${path} HTTP/1.1\r\nHost: ${host}\r\n${headers}\r\n`,
      isSettled,
    );
    if (typeof answer !== 'object') return answer && null;
    status = Number(/^HTTP\/1\.. (\d{3})/.exec(answer.text)?.[1] ?? 502);
    const next =
      status >= 300 && status < 400 ? redirectIn(answer.text, `${scheme}//${host}${path}`) : undefined;
    // The gateway would send that request to another service.
    if (!next?.path.startsWith(firstPath) || foreignPaths.some((each) => next.path.startsWith(each)))
      continue;
    // A browser's next request would differ from this one's.
    mayLoop &&= next.scheme === scheme && !/\r\nset-cookie:/i.test(answer.text);
    if (pages.has(next.host + next.path)) return mayLoop ? redirectLoopStatus : status;
    if (pages.size <= redirectsMax) pages.set(next.host + next.path, next);
  }
  return status;
}

/** A page may send its headers and then hang, so a success counts once it has ended. An event stream never does. */
function isSettled(response: string): boolean {
  const [head = '', body] = response.split(/(?<=\r\n)\r\n(.*)/s);
  if (body === undefined) return false;
  if (!head.startsWith(' 200', 'HTTP/1.1'.length) || /\ncontent-type: *text\/event-stream/i.test(head))
    return true;
  const [, length] = /\ncontent-length: *(\d+)/i.exec(head) ?? [];
  return length === undefined ? /(^|\r\n)0\r\n\r\n$/.test(body) : body.length >= Number(length);
}

/** Undefined unless it stays on the site, with or without `www`. Either way, only the same task is ever asked. */
function redirectIn(response: string, from: string): Record<'scheme' | 'host' | 'path', string> | undefined {
  const [, location] = /\r\nlocation:[ \t]*(\S[^\r\n]*)\r\n/i.exec(response.split(/(?<=\r\n)\r\n/)[0]!) ?? [];
  if (location === undefined) return undefined;
  const [base, next] = [URL.parse(from), URL.parse(location, from)];
  if (!base || !next || !/^https?:$/.test(next.protocol)) return undefined;
  const isSame = next.host.replace(/^www\./, '') === base.host.replace(/^www\./, '');
  return isSame ? { scheme: next.protocol, host: next.host, path: next.pathname + next.search } : undefined;
}

/** False only if the port refuses plain HTTP and is seen to speak something else. */
async function speaksHttp(to: Address, site: string): Promise<Answer> {
  const isForeign = (text: string): boolean => !'HTTP/'.startsWith(text.trimStart().slice(0, 'HTTP/'.length));
  const isDecided = (text: string): boolean =>
    isForeign(text) ||
    wrongPortPage.test(text) ||
    (text.length >= 'HTTP/1.1 400'.length && !/^HTTP\/1\.. 400/.test(text));
  const first = await exchange(to, `${requestHead(site)}\r\n`, isDecided);
  // A program may ignore OPTIONS. One that listens before it has loaded, as gunicorn does, answers once it is ready.
  const patiently = { ...to, waitMs: to.requestMs ?? to.waitMs };
  const answer =
    first === 'silent' ? await exchange(patiently, `${requestHead(site, 'GET')}\r\n`, isDecided) : first;
  if (typeof answer !== 'object') return answer && null;
  // Such as the first line of an SSH, MySQL or SMTP server.
  if (isForeign(answer.text)) return false;
  if (answer.text.startsWith('HTTP/') && !wrongPortPage.test(answer.text)) return true;
  // A server may drop the requests that it dislikes, but then it waits for the end of their head.
  if (answer.text === '' && typeof (await exchange(to, requestHead(site), isDecided)) !== 'object')
    return undefined;
  const tls = await greetTls(to);
  if (tls === 'accepts' || tls === 'alerts' || (await greetH2c(to)) === 'accepts') return false;
  return answer.text === '' && tls === 'hangs-up' ? null : undefined;
}

/** `alerts`: the server speaks TLS, but not with this client. `hangs-up`: it closes without a byte. */
type Reaction = 'accepts' | 'alerts' | 'refuses' | 'hangs-up' | 'silent' | undefined;

async function greetH2c(to: Address): Promise<Reaction> {
  const { typeAt, type } = settingsFrame;
  const answer = await exchange(to, preface, ({ length }) => length > typeAt);
  if (typeof answer !== 'object') return answer;
  if (answer.text === '') return 'hangs-up';
  return answer.text[typeAt] === type ? 'accepts' : 'refuses';
}

function greetTls(to: Address): Promise<Reaction> {
  return converse<Reaction>(to, (socket, tell) => {
    let reaction: Reaction = 'hangs-up';
    const tls = connectTls({ socket, ...tlsOptions }, () => {
      reaction = 'accepts';
      // In TLS 1.3, a server that wants a client's certificate says so only now. Most others send a session ticket.
      setTimeout(tell, tls.getProtocol() === 'TLSv1.3' ? to.waitMs / 5 : 0, reaction).unref();
      tls.once('session', () => tell(reaction)).resume();
    });
    tls.on('error', ({ message, code }: NodeJS.ErrnoException) => {
      const hasHungUp = code === 'ECONNRESET' || code === 'EPIPE';
      tell(message.includes('alert') ? 'alerts' : hasHungUp || reaction === 'accepts' ? reaction : 'refuses');
    });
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
  { signal, waitMs, wasReached, ...to }: Address,
  talk: (socket: Socket, tell: (answer: T) => void) => void,
): Promise<T | 'silent' | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const socket = connect(to);
  return new Promise<T | 'silent' | undefined>((resolve) => {
    const giveUp = (): void => resolve(undefined);
    signal.addEventListener('abort', giveUp);
    socket.on('error', () => undefined).on('close', giveUp);
    const connecting = setTimeout(
      resolve,
      waitMs + waitMsMax.opening,
      wasReached ? 'silent' : undefined,
    ).unref();
    socket.once('connect', () => {
      clearTimeout(connecting);
      setTimeout(resolve, waitMs, 'silent').unref();
      talk(socket.off('close', giveUp), resolve);
    });
  }).finally(() => socket.destroy());
}
