/** Resolves the current Docker context to an API endpoint, and connects to it. */
import { nodeSocket } from '#libs/configuration';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect as connectSocket, isIP, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { hostOf, openRemoteStream } from '../ssh.js';
import { readFileOf, UserError } from '../user-error.js';
import {
  currentContextName,
  dockerConfigDirectory,
  readContext,
  type Environment,
} from './docker-contexts.js';

export interface Endpoint {
  /** `unix:///PATH`, `ssh://[USER@]HOST[:PORT][/SOCKET]` or `tcp://HOST[:PORT]` */
  host: string;
  /** Absent for DOCKER_HOST and for this machine's own node. */
  context?: string;
  tls?: { ca?: Buffer; cert?: Buffer; key?: Buffer; rejectUnauthorized: boolean };
}

const connectTimeoutMs = 20_000;

/** Where the docker CLI would connect, except that the default is this machine's node even if dockerd is installed too. */
export function currentEndpoint(env: Environment = process.env): Endpoint {
  const name = currentContextName(env);
  if (name !== 'default') return endpointOfContext(name, env);
  if (!env.DOCKER_HOST) return { host: `unix://${nodeSocket}` };
  const host = env.DOCKER_HOST.includes('://') ? env.DOCKER_HOST : `tcp://${env.DOCKER_HOST}`;
  if (!env.DOCKER_TLS_VERIFY && !env.DOCKER_TLS) return { host };
  const files = tlsFilesIn(env.DOCKER_CERT_PATH || dockerConfigDirectory(env));
  return { host, tls: { ...files, rejectUnauthorized: Boolean(env.DOCKER_TLS_VERIFY) } };
}

export function endpointOfContext(name: string, env: Environment = process.env): Endpoint {
  const context = readContext(name, env);
  if (context === undefined)
    throw new UserError(`Docker context "${name}" does not exist. List contexts with: docker context ls`);
  const files = tlsFilesIn(context.tlsDirectory);
  const hasTls = context.skipsTlsVerify || Object.keys(files).length > 0;
  const tls = { ...files, rejectUnauthorized: !context.skipsTlsVerify };
  return { host: context.host, context: name, ...(hasTls ? { tls } : {}) };
}

/** Opens a byte stream to the API, for `createConnection` of `node:http`. Streams over ssh share one login. */
export async function connect({ host, tls }: Endpoint): Promise<Duplex> {
  if (host.startsWith('unix://')) return established(connectSocket(host.slice('unix://'.length)), 'connect');
  const url = URL.canParse(host) ? new URL(host) : undefined;
  if (url?.protocol === 'ssh:') {
    const socket = url.pathname.length > 1 ? ['--host', `unix://${decodeURIComponent(url.pathname)}`] : [];
    return openRemoteStream(hostOf(url), 'exec docker "$@" system dial-stdio', socket);
  }
  if (url?.protocol !== 'tcp:')
    throw new UserError(`cannot connect to "${host}": expected a unix://, ssh:// or tcp:// address`);
  const address = url.hostname.replace(/^\[|\]$/g, '') || 'localhost';
  const target = { host: address, port: Number(url.port || (tls ? 2376 : 2375)) };
  if (tls === undefined) return established(connectSocket(target), 'connect');
  const serverName = isIP(address) === 0 ? { servername: address } : {};
  return established(connectTls({ ...target, ...serverName, ...tls }), 'secureConnect');
}

async function established(socket: Socket, event: 'connect' | 'secureConnect'): Promise<Socket> {
  const giveUp = (): void => void socket.destroy(new Error(`timed out after ${connectTimeoutMs / 1000} s`));
  const timer = setTimeout(giveUp, connectTimeoutMs);
  await once(socket, event).finally(() => clearTimeout(timer));
  return socket;
}

function tlsFilesIn(directory: string): Partial<Record<'ca' | 'cert' | 'key', Buffer>> {
  const files = ['ca', 'cert', 'key'].map((name) => [name, join(directory, `${name}.pem`)] as const);
  return Object.fromEntries(
    files.filter(([, file]) => existsSync(file)).map(([name, file]) => [name, readFileOf(file)]),
  );
}
