/** Builds whose context or files come from git repositories or the web. */
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { tarOfFile } from '#libs/images';
import { busyboxImage } from '../harness/busybox-image.js';
import { buildsOfSuite } from '../harness/builds.js';
import { run } from '../harness/cluster.js';
import { GitServer } from '../harness/git-server.js';

describe('docker build', function () {
  this.timeout(120_000);
  const { cluster, context, build, built, sh, configOf } = buildsOfSuite('e2e-sources');

  describe('with files from git', () => {
    const server = new GitServer();
    let url = '';
    let commit = '';

    before(async () => {
      url = await server.start();
      const files = context({
        'sub/Dockerfile': `FROM ${busyboxImage}\nCOPY . /files\n`,
        'sub/word': 'of the repository',
      });
      commit = await server.add('project', files);
    });
    after(() => server.stop());

    const remote = async (place: string): Promise<{ status: number; said: string }> => {
      const query = new URLSearchParams({ remote: place, t: 'git:1' });
      const result = await run('curl', [
        '-sS',
        '--unix-socket',
        cluster.socket,
        '-w',
        '%{http_code}',
        '-X',
        'POST',
        `http://node/build?${query}`,
      ]);
      return { status: Number(result.stdout.slice(-3)), said: result.stdout.slice(0, -3) };
    };

    it('takes its context from a directory of a repository, by branch or commit', async () => {
      for (const place of [
        `${url}/smart/project.git#main:sub`,
        `${url}/smart/project.git#${commit}:sub`,
        `${url}/plain/project.git#main:sub`,
      ]) {
        expect((await remote(place)).said, place).to.include('Successfully tagged git:1');
        expect(await sh('git:1', 'cat /files/word; ls -A /files')).to.equal(
          'of the repositoryDockerfile\nword',
        );
      }
      const missing = await remote(`${url}/smart/project.git#nowhere`);
      expect([missing.status, missing.said]).to.satisfy(
        ([status, said]: [number, string]) => status === 400 && said.includes('nowhere'),
      );
    });

    it('looks for the directory only inside the repository', async () => {
      const outside = context({ Dockerfile: `FROM ${busyboxImage}\n` });
      const files = context({ word: '' });
      symlinkSync(outside, join(files, 'link'));
      await server.add('linked', files);
      for (const folder of ['link', `../../..${outside}`])
        expect((await remote(`${url}/smart/linked.git#main:${folder}`)).said, folder).to.include(
          'does not exist',
        );
    });

    it('adds a repository', async () => {
      const add = `ADD ${url}/smart/project.git#main:sub /one\nADD --keep-git-dir ${url}/smart/project.git /two`;
      await built(context({ Dockerfile: `FROM ${busyboxImage}\n${add}\n` }), '-t', 'git:2');
      expect(await sh('git:2', 'cat /one/word; ls -A /two')).to.equal('of the repository.git\nsub');
    });
  });

  describe('with files from the web', () => {
    const dockerfile = `FROM ${busyboxImage}\nRUN echo of the context > /word\n`;
    const packed = gzipSync(tarOfFile('Dockerfile', Buffer.from(dockerfile)));
    let asked: string[];
    let hold: ((response: ServerResponse) => void) | undefined;
    const web = createServer((request, response) => {
      asked.push(`${request.method} ${request.url}`);
      const files: Record<string, [type: string, content: string | Buffer]> = {
        '/files/one.txt': ['text/plain', 'first'],
        '/context.tar.gz': ['application/gzip', packed],
        '/Dockerfile': ['text/plain; charset=utf-8', `FROM ${busyboxImage}\nENV FROM=web\n`],
      };
      const [type, content] = files[new URL(request.url ?? '', 'http://web').pathname] ?? [];
      if (type !== undefined) {
        response.writeHead(200, { 'content-type': type, 'last-modified': 'Sat, 03 Jan 2026 00:00:00 GMT' });
        response.end(content);
      } else if (request.url === '/silent') hold?.(response);
      else response.writeHead(404).end('gone\n');
    });
    let url = '';

    before(async () => {
      web.listen(0, '127.0.0.1');
      await once(web, 'listening');
      url = `http://127.0.0.1:${(web.address() as AddressInfo).port}`;
    });
    beforeEach(() => (asked = []));
    after(() => {
      web.close();
      web.closeAllConnections();
    });

    it("adds files by URL, owned by root and with the server's modification time", async () => {
      const path = context({
        Dockerfile: [
          `FROM ${busyboxImage}`,
          `ADD ${url}/files/one.txt /into/`,
          `ADD ${url}/files/one.txt?x=1 /as/named`,
          `ADD ${url}/context.tar.gz /kept/`,
        ].join('\n'),
      });
      await built(path, '-t', 'web:1');
      expect(
        await sh('web:1', "cat /into/one.txt; stat -c ' %a %u %Y' /into/one.txt; cat /as/named; ls /kept"),
      ).to.equal('first 600 0 1767398400\nfirstcontext.tar.gz');
      expect((await built(path)).match(/ ---> Using cache/g)?.length).to.equal(3);
      const missing = await build(context({ Dockerfile: `FROM ${busyboxImage}\nADD ${url}/no /\n` }));
      expect(missing.code).not.to.equal(0);
      expect(missing.stderr).to.include(
        `ADD failed: failed to GET ${url}/no with status 404 Not Found: gone`,
      );
    });

    it('takes its context from a URL: an archive, or a Dockerfile alone', async () => {
      await built(`${url}/context.tar.gz`, '-t', 'web:2');
      expect(await sh('web:2', 'cat /word')).to.equal('of the context');
      await built(`${url}/Dockerfile`, '-t', 'web:3');
      expect((await configOf('web:3'))['Env']).to.include('FROM=web');
      const other = await cluster.api<{ message: string }>(
        'POST',
        `/build?remote=${encodeURIComponent(`${url}/none`)}`,
      );
      expect([other.status, other.body.message]).to.deep.equal([
        404,
        `error downloading remote context ${url}/none: failed to GET ${url}/none with status 404 Not Found: gone`,
      ]);
    });

    it('is cancelled by its id while it waits', async () => {
      const waits = new Promise<void>((resolve) => (hold = () => resolve()));
      const path = encodeURIComponent(`${url}/silent`);
      const building = cluster.api<{ message: string }>('POST', `/build?remote=${path}&buildid=mine`);
      await waits;
      expect((await cluster.api('POST', '/build/cancel?id=mine')).status).to.equal(200);
      expect((await building).body.message).to.equal('the build was cancelled');
      expect((await cluster.api('POST', '/build/cancel')).status).to.equal(400);
    });
  });
});
