/** Real servers to back up to: SeaweedFS for S3, and OpenSSH for SFTP. */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, request as httpRequest } from 'node:http';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, run, type TestCluster } from './cluster.js';

const tools = fileURLToPath(new URL('../../../build/tools/bin', import.meta.url));

export interface TestTarget {
  address: string;
  credentialsFile: string;
  /** Also deletes the backups. */
  stop(): Promise<void>;
}

/** All nodes of a local cluster reach its first node's address. Without a cluster, a server listens on loopback. */
const hostFor = (cluster?: TestCluster): string => cluster?.addressOf(1) ?? '127.0.0.1';

export async function startS3(cluster?: TestCluster): Promise<TestTarget> {
  const directory = mkdtempSync(join(tmpdir(), 'enxame-s3-'));
  const [accessKey, secretKey] = ['backups', randomBytes(16).toString('hex')];
  const identity = {
    name: 'test',
    credentials: [{ accessKey, secretKey }],
    actions: ['Admin', 'Read', 'Write', 'List'],
  };
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }));
  const credentialsFile = join(directory, 's3.env');
  writeFileSync(credentialsFile, `AWS_ACCESS_KEY_ID=${accessKey}\nAWS_SECRET_ACCESS_KEY=${secretKey}\n`);
  // Below the port ranges for services and outgoing connections.
  const port = 21_000 + 8 * randomInt(800);
  const flags = [
    ...['s3', 'master', 'volume', 'filer'].flatMap((part, index) => [
      `-${part}.port=${port + index}`,
      `-${part}.port.grpc=${port + 4 + index}`,
    ]),
    ...['s3', 'filer'].map((part) => `-${part}.localSocket=${directory}/${part}.sock`),
    ...'-master.telemetry=false -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none -s3 -s3.config=s3.json -s3.port.iceberg=0'.split(
      ' ',
    ),
    ...'-dir=. -volume.max=200 -volume.minFreeSpace=0 -master.volumeSizeLimitMB=1024'.split(' '),
    `-s3.ip.bind=${hostFor(cluster)}`,
  ];
  const server = spawn('setpriv', ['--pdeathsig', 'KILL', join(tools, 'weed'), 'server', ...flags], {
    cwd: directory,
    env: { PATH: process.env.PATH },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(server, 'exit');
  let log = '';
  server.stderr.on('data', (chunk: Buffer) => (log = (log + chunk.toString()).slice(-2_000)));
  const stop = async (): Promise<void> => {
    server.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  };
  const url = `http://${hostFor(cluster)}:${port}`;
  await eventually(
    'SeaweedFS',
    90_000,
    async () => (await run('curl', ['-s', '--noproxy', '*', '-m', '5', url])).code === 0,
  ).catch(async (cause: unknown) => {
    await stop();
    throw new Error(`SeaweedFS did not start:\n${log}`, { cause });
  });
  return { address: `s3:${url}/backups`, credentialsFile, stop };
}

/** The same bucket under a policy, as a provider would enforce it. `denied` lists the requests that it has refused. */
export async function restrictS3(
  { address, credentialsFile }: TestTarget,
  allows: (method: string, path: string) => boolean,
): Promise<TestTarget & { denied: string[] }> {
  const url = new URL(address.slice('s3:'.length));
  const denied: string[] = [];
  const server = createHttpServer((request, response) => {
    const { method = '', url: path = '', headers } = request;
    if (allows(method, path)) {
      const upstream = httpRequest({ host: url.hostname, port: url.port, method, path, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      );
      return void request.pipe(upstream.on('error', () => response.destroy()));
    }
    denied.push(`${method} ${path}`);
    request
      .resume()
      .on('end', () =>
        response
          .writeHead(403)
          .end('<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>'),
      );
  });
  await once(server.listen(0, url.hostname), 'listening');
  const { port } = server.address() as AddressInfo;
  const stop = async (): Promise<void> => server.close().closeAllConnections();
  return { address: `s3:http://${url.hostname}:${port}${url.pathname}`, credentialsFile, denied, stop };
}

export const s3Policies = {
  readOnly: (method: string): boolean => method === 'GET' || method === 'HEAD',
  appendOnly: (method: string, path: string): boolean => method !== 'DELETE' || path.includes('/locks/'),
  appendOnlyWithIndex: (method: string, path: string): boolean =>
    method !== 'DELETE' || /\/(locks|index)\//.test(path),
  noDeleting: (method: string): boolean => method !== 'DELETE',
};

/** Each connection gets its own sshd, as with inetd. Its accounts exist only in its own mount namespace. */
export async function startSftp(
  cluster?: TestCluster,
): Promise<TestTarget & { hostKeyFile: string; logins(): number }> {
  const directory = mkdtempSync(join(tmpdir(), 'enxame-sftp-'));
  const [credentialsFile, hostKeyFile] = [join(directory, 'key'), join(directory, 'host-key')];
  for (const file of [credentialsFile, hostKeyFile])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file]);
  const settings = [
    `HostKey ${hostKeyFile}`,
    `AuthorizedKeysFile ${credentialsFile}.pub`,
    'AuthenticationMethods publickey',
    'StrictModes no',
    'DisableForwarding yes',
    'Subsystem sftp internal-sftp',
    'ForceCommand internal-sftp',
  ];
  writeFileSync(join(directory, 'config'), `${settings.join('\n')}\n`);
  writeFileSync(
    join(directory, 'passwd'),
    `sshd:*:61000:61000::/:/bin/false\nbackups:*:61001:61001::${directory}:/bin/sh\n`,
  );
  execFileSync('chown', ['61001', directory, `${credentialsFile}.pub`]);
  const script =
    'mount --bind passwd /etc/passwd && mount -t tmpfs none /run && mkdir -m 755 /run/sshd && exec "$0" -i -f config';
  const sessions = new Set<() => void>();
  let logins = 0;
  const server = createServer((socket) => {
    logins++;
    const sshd = spawn('unshare', ['--mount', 'sh', '-c', script, join(tools, 'sshd')], {
      cwd: directory,
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    const end = (): void => {
      for (const stream of [socket, sshd.stdin, sshd.stdout]) stream.destroy();
      sessions.delete(end);
    };
    sessions.add(end);
    socket.setNoDelay().on('error', end).on('close', end).pipe(sshd.stdin).on('error', end);
    sshd.stdout.pipe(socket);
  });
  await once(server.listen(0, hostFor(cluster)), 'listening');
  const { address: host, port } = server.address() as AddressInfo;
  const stop = async (): Promise<void> => {
    for (const end of sessions) end();
    await new Promise((resolve) => server.close(resolve));
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  };
  return {
    address: `sftp://backups@${host}:${port}/${directory}/backups`,
    credentialsFile,
    hostKeyFile,
    logins: () => logins,
    stop,
  };
}
