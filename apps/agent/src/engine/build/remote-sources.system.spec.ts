/** Remote sources of builds, on a network where they are reachable only through a proxy. */
import { Outbound, type ImageWork } from '#libs/images';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { download } from './download.js';
import { fetchRepository, gitPlaceOf, type RepositoryKeys } from './repository.js';

describe('a repository URL', () => {
  const places: readonly [string, object | string | undefined][] = [
    ['https://host/a.git', { url: 'https://host/a.git', ref: 'HEAD', folder: '' }],
    ['github.com/a/b#v1:docker', { url: 'https://github.com/a/b', ref: 'v1', folder: 'docker' }],
    [
      'https://host/a.git?tag=v1&subdir=/docker',
      { url: 'https://host/a.git', ref: 'refs/tags/v1', folder: 'docker' },
    ],
    ['https://host/a.git?ref=pull/1/head', { url: 'https://host/a.git', ref: 'pull/1/head', folder: '' }],
    [
      'git@host:a.git?branch=b&checksum=0a1b',
      { url: 'git@host:a.git', ref: 'refs/heads/b', folder: '', commit: '0a1b' },
    ],
    [
      'https://host/a.git?commit=0a1b',
      { url: 'https://host/a.git', ref: '0a1b', folder: '', commit: '0a1b' },
    ],
    [
      'https://host/a.git?tag=a&branch=b',
      'a repository URL may have only one of the parameters "ref", "tag" and "branch"',
    ],
    ['https://host/a.git?tga=a', 'unknown parameter "tga"'],
    ['https://host/a.git?tag=a#b', 'not both'],
    ['https://host/a.tar?b=c.git', undefined],
    ['https://host/a.gitignore', undefined],
  ];
  for (const [text, expected] of places)
    it(text, () => {
      if (typeof expected === 'string') expect(() => gitPlaceOf(text)).to.throw(expected);
      else expect(gitPlaceOf(text)).to.deep.equal(expected);
    });
});

describe('fetching build sources through a corporate proxy', () => {
  const { signal } = new AbortController();
  let folder: string;
  let proxy: Server;
  let outbound: Outbound;
  const asked: { url: string; authorization: string | undefined }[] = [];

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-sources-'));
    writeFileSync(join(folder, 'hello'), 'from far away');
    const git = (...args: string[]): Buffer => execFileSync('git', ['-C', folder, ...args]);
    git('init', '--quiet');
    git('add', 'hello');
    git('-c', 'user.name=t', '-c', 'user.email=t@localhost', 'commit', '--quiet', '--message', 'one');
    git('update-server-info');
    proxy = createServer((request, response) => {
      const { host, pathname } = new URL(request.url ?? '', 'http://not-a-proxy');
      asked.push({ url: request.url ?? '', authorization: request.headers.authorization });
      const file = pathname.replace('/x.git/', '/.git/');
      try {
        if (host !== 'inside.test') throw new Error('somebody else is asked for');
        if (pathname === '/moved') response.writeHead(302, { location: '/hello' }).end();
        else response.end(readFileSync(join(folder, file)));
      } catch {
        response.writeHead(404).end('not here');
      }
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    const httpProxy = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    outbound = new Outbound({ proxies: { httpProxy, httpsProxy: '', noProxy: '' } });
  });
  after(async () => {
    await outbound.close();
    proxy.closeAllConnections();
    proxy.close();
    rmSync(folder, { recursive: true });
  });

  it("downloads a file with the URL's credentials, following redirects", async () => {
    const { bytes, name } = await download(outbound, 'http://ana:s%40@inside.test/moved', signal);
    expect([bytes.toString(), name]).to.deep.equal(['from far away', 'moved']);
    const authorization = `Basic ${Buffer.from('ana:s@').toString('base64')}`;
    expect(asked).to.deep.equal([
      { url: 'http://inside.test/moved', authorization },
      { url: 'http://inside.test/hello', authorization },
    ]);
    const refused = await download(outbound, 'http://inside.test/none?key=secret', signal).catch(String);
    expect(refused).to.include('failed to GET http://inside.test/none with status 404 Not Found: not here');
  });

  const fetched = async (url: string, client?: RepositoryKeys): Promise<string> => {
    const work = {
      imageTree: async ([checkout]: readonly string[]) => readFileSync(join(checkout ?? '', 'hello'), 'utf8'),
    };
    const place = { url, ref: 'HEAD', folder: '' };
    const options = { outbound, signal, client };
    return String(await fetchRepository(work as unknown as ImageWork, place, options));
  };
  const clientWith = (secrets: Record<string, string>): RepositoryKeys => ({
    secret: async (id) => (secrets[id] === undefined ? undefined : Buffer.from(secrets[id])),
    sshAgent: async () => () => new PassThrough(),
  });

  it('fetches a git repository', async () => {
    expect(await fetched('http://inside.test/x.git')).to.equal('from far away');
  });

  const token = `basic ${Buffer.from('x-access-token:abc').toString('base64')}`;
  const private_: readonly [Record<string, string>, string | undefined][] = [
    [{}, undefined],
    [{ GIT_AUTH_TOKEN: 'abc' }, token],
    [{ 'GIT_AUTH_TOKEN.inside.test': 'abc', GIT_AUTH_HEADER: 'other' }, token],
    [{ GIT_AUTH_HEADER: 'Bearer x' }, 'Bearer x'],
  ];
  for (const [secrets, expected] of private_)
    it(`is a private repository: ${Object.keys(secrets).join(', ') || 'no secret'}`, async () => {
      asked.length = 0;
      expect(await fetched('http://inside.test/x.git', clientWith(secrets))).to.equal('from far away');
      expect(new Set(asked.map(({ authorization }) => authorization))).to.deep.equal(new Set([expected]));
    });

  it("fetches a repository over SSH with the client's agent", async () => {
    // A fake `ssh` that also plays the server.
    const script = '#!/bin/sh\ntest -S "$SSH_AUTH_SOCK" || exit 9\nshift $(($# - 1))\nexec sh -c "$1"\n';
    writeFileSync(join(folder, 'ssh'), script, { mode: 0o755 });
    const path = process.env['PATH'];
    process.env['PATH'] = `${folder}:${path}`;
    try {
      expect(await fetched(`git@inside.test:${folder}/.git`, clientWith({}))).to.equal('from far away');
    } finally {
      process.env['PATH'] = path;
    }
  });
});
