/** Asks a proxy, over an open connection, to connect it to a server. The proxy resolves the server's name. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { unescape } from 'node:querystring';
import { openRequest } from './request.js';

export interface Server {
  /** A name or an IP address, without brackets. */
  host: string;
  port: number;
}

export const authorityOf = ({ host, port }: Server): string =>
  `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;

/**
 * Opens a tunnel through an HTTP or SOCKS proxy. Data that arrives together with the proxy's response, such as a mail
 * server's greeting, is left for the caller to read.
 */
export function openTunnel(connection: Socket, proxy: URL, server: Server): Promise<void> {
  const login =
    proxy.username === '' ? undefined : [proxy.username, proxy.password].map((part) => unescape(part));
  return (proxy.protocol.startsWith('socks') ? askSocksProxy : askHttpProxy)(connection, server, login);
}

const loginFailure = (login: string[] | undefined): Error =>
  new Error(login ? 'it rejected the user name or password' : 'it requires a user name and password');

async function askHttpProxy(connection: Socket, server: Server, login: string[] | undefined): Promise<void> {
  const path = authorityOf(server);
  const headers = {
    host: path,
    connection: 'keep-alive',
    ...(login && { 'proxy-authorization': `Basic ${Buffer.from(login.join(':')).toString('base64')}` }),
  };
  const call = openRequest({ connection, method: 'CONNECT', path, headers }).end();
  const [{ statusCode }, , rest] = (await once(call, 'connect')) as [IncomingMessage, Socket, Buffer];
  if (statusCode === 407) throw loginFailure(login);
  if (statusCode !== 200) throw new Error(`it refused the connection with status ${statusCode}`);
  connection.unshift(rest);
}

/** RFC 1928, and RFC 1929 for the login. */
async function askSocksProxy(
  connection: Socket,
  { host, port }: Server,
  login: string[] | undefined,
): Promise<void> {
  const [version, noLogin, withPassword, connect, ipv4, domainName] = [5, 0, 2, 1, 1, 3];
  const counted = (text: string): number[] => [Buffer.byteLength(text), ...Buffer.from(text)];
  const chunks = connection.iterator({ destroyOnReturn: false });
  const received: number[] = [];
  const read = async (count: number): Promise<number[]> => {
    while (received.length < count) {
      const { done, value } = await chunks.next();
      if (done) throw new Error('it closed the connection');
      received.push(...(value as Buffer));
    }
    return received.splice(0, count);
  };
  const ask = async (...bytes: number[]): Promise<number | undefined> => {
    connection.write(Buffer.from(bytes));
    return (await read(2))[1];
  };
  const methods = login ? [noLogin, withPassword] : [noLogin];
  const needsLogin = (await ask(version, methods.length, ...methods)) !== noLogin;
  if (needsLogin && (!login || (await ask(1, ...login.flatMap(counted))) !== 0)) throw loginFailure(login);
  const code = await ask(version, connect, 0, domainName, ...counted(host), port >> 8, port & 255);
  if (code !== 0) throw new Error(`it refused the connection with SOCKS code ${code}`);
  // The reply ends with the address and port that the proxy connects from.
  const [, kind] = await read(2);
  await read((kind === domainName ? (await read(1))[0]! : kind === ipv4 ? 4 : 16) + 2);
  await chunks.return?.();
  connection.unshift(Buffer.from(received));
}
