import { expect } from 'chai';
import { once } from 'node:events';
import {
  linkSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isServed, listenSharedUnix } from './unix-listener.js';

describe('listening at a socket path that other programs use too', () => {
  let directory: string;
  let path: string;
  let servers: Server[];

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'enxame-socket-'));
    path = join(directory, 'docker.sock');
    servers = [];
  });
  afterEach(() => {
    for (const server of servers) server.close();
    rmSync(directory, { recursive: true });
  });

  const newServer = (): Server => servers[servers.push(createServer((socket) => socket.destroy())) - 1]!;
  const close = (server: Server): Promise<unknown> => once(server.close(), 'close');
  const otherProgram = async (at: string): Promise<Server> => {
    const server = newServer();
    await once(server.listen(at), 'listening');
    return server;
  };
  const listen = async (): Promise<Server> => {
    const server = newServer();
    await listenSharedUnix(server, path, { mode: 0o660 });
    return server;
  };
  const refusal = (): Promise<unknown> => listen().catch((error: Error) => error.message);

  it('removes its own socket when it closes', async () => {
    const server = await listen();
    expect(await isServed(path)).to.equal(true);
    await close(server);
    expect(readdirSync(directory)).to.deep.equal([]);
  });

  it('keeps the socket of a program that took the path in the meantime', async () => {
    const server = await listen();
    rmSync(path);
    await otherProgram(path);
    await close(server);
    expect(await isServed(path)).to.equal(true);
  });

  it('replaces the socket of a process that was killed', async () => {
    const killed = await otherProgram(join(directory, 'old'));
    linkSync(join(directory, 'old'), path);
    await close(killed);
    await listen();
    expect(await isServed(path)).to.equal(true);
  });

  it('does not replace a socket that is in use', async () => {
    await otherProgram(path);
    expect(await refusal()).to.equal(`cannot listen at ${path}: the path belongs to another program`);
    expect(await isServed(path)).to.equal(true);
  });

  it('does not replace a file, or a link to an engine that is stopped', async () => {
    symlinkSync('podman.sock', path);
    expect(await refusal()).to.contain('another program');
    expect(readlinkSync(path)).to.equal('podman.sock');
    rmSync(path);
    writeFileSync(path, '');
    expect(await refusal()).to.contain('another program');
    expect(readdirSync(directory)).to.deep.equal(['docker.sock']);
  });
});
