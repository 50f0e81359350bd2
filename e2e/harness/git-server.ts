/** Serves git repositories over HTTP: with git's smart protocol below `/smart/`, and as plain files below `/plain/`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { run } from './cluster.js';

export class GitServer {
  readonly #folder = mkdtempSync(join(tmpdir(), 'enxame-repositories-'));
  readonly #server = createServer((request, response) => {
    this.#answer(request, response).catch(() => response.writeHead(404).end());
  });

  /** Creates `name`.git with the files of a directory as a single commit on `main`. Returns the commit's hash. */
  async add(name: string, files: string): Promise<string> {
    const git = async (...args: string[]): Promise<string> => {
      const identity = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
      const result = await run('git', ['-C', files, ...identity, ...args]);
      if (result.code !== 0) throw new Error(`git ${args[0]}: ${result.stderr}`);
      return result.stdout.trim();
    };
    await git('init', '--quiet', '--initial-branch=main');
    await git('add', '--all');
    await git('commit', '--quiet', '--message', 'all');
    const bare = join(this.#folder, `${name}.git`);
    await git('clone', '--quiet', '--bare', '.', bare);
    await git('--git-dir', bare, 'update-server-info');
    return git('rev-parse', 'HEAD');
  }

  /** Starts the server, and returns its URL. */
  async start(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, search } = new URL(request.url ?? '', 'http://git');
    const [, way, ...rest] = pathname.split('/');
    if (way === 'plain') {
      response.end(readFileSync(join(this.#folder, ...rest)));
      return;
    }
    const { headers, method } = request;
    const backend = spawn('git', ['http-backend'], {
      stdio: ['pipe', 'pipe', 'ignore'],
      env: {
        PATH: process.env['PATH'],
        GIT_PROJECT_ROOT: this.#folder,
        GIT_HTTP_EXPORT_ALL: '1',
        PATH_INFO: `/${rest.join('/')}`,
        QUERY_STRING: search.slice(1),
        REQUEST_METHOD: method,
        CONTENT_TYPE: headers['content-type'],
        HTTP_CONTENT_ENCODING: headers['content-encoding'],
        GIT_PROTOCOL: [headers['git-protocol']].flat()[0],
      },
    });
    request.pipe(backend.stdin);
    const said = await buffer(backend.stdout);
    const end = said.indexOf('\r\n\r\n');
    const lines = said.toString('latin1', 0, end).split('\r\n');
    const fields = new Map(lines.map((line) => line.split(': ', 2) as [string, string]));
    const status = Number.parseInt(fields.get('Status') ?? '200', 10);
    fields.delete('Status');
    response.writeHead(status, Object.fromEntries(fields)).end(said.subarray(end + 4));
  }
}
