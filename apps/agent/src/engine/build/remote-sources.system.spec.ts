/** Remote sources of builds, on a network where they are reachable only through a proxy. */
import { Outbound, type ImageWork } from '#libs/images';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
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
    ['https://host/a.git#--help', 'invalid refspec'],
    ['https://host/a.git?ref=--help', 'invalid refspec'],
    ['https://host/a.git?commit=--help', 'invalid refspec'],
    ['https://host/a.tar?b=c.git', undefined],
    ['https://host/a.gitignore', undefined],
  ];
  for (const [text, expected] of places)
    it(text, () => {
      if (typeof expected === 'string') expect(() => gitPlaceOf(text)).to.throw(expected);
      else expect(gitPlaceOf(text)).to.deep.equal(expected);
    });
});

describe('a fetched repository', () => {
  const { signal } = new AbortController();
  const path = process.env['PATH'];
  let folder: string;
  let outbound: Outbound;
  let server: Server;
  let authorizations: string[];

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-sources-'));
    outbound = new Outbound({ proxies: { httpProxy: '', httpsProxy: '', noProxy: '' } });
    authorizations = [];
    server = createServer(({ url = '', headers: { authorization } }, response) => {
      if (authorization !== undefined) authorizations.push(authorization);
      if (url.startsWith('/private'))
        return void response.writeHead(401, { 'www-authenticate': 'Basic' }).end();
      try {
        response.end(readFileSync(join(folder, url.replace(/\?.*/, ''))));
      } catch {
        response.writeHead(404).end();
      }
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
  });
  afterEach(async () => {
    process.env['PATH'] = path;
    await outbound.close();
    server.closeAllConnections();
    server.close();
    rmSync(folder, { recursive: true });
  });

  const urlOf = (name: string): string =>
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}`;
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text, { mode: 0o755 });
  };

  /** Commits the files, and fetches them. With `.gitmodules`, the repository has a submodule called `sub`. */
  async function fetchWith(files: Record<string, string>): Promise<unknown> {
    for (const [name, text] of Object.entries(files)) write(name, text);
    const git = (...args: string[]): Buffer =>
      execFileSync('git', ['-C', folder, ...args], { env: { PATH: path } });
    git('init', '--quiet');
    git('add', '.');
    if ('.gitmodules' in files) git('update-index', '--add', '--cacheinfo', `160000,${'1'.repeat(40)},sub`);
    git('-c', 'user.name=t', '-c', 'user.email=t@localhost', 'commit', '--quiet', '--message', 'one');
    git('update-server-info');
    const work = { imageTree: async () => 'fetched' } as unknown as ImageWork;
    const place = { url: urlOf('.git'), ref: 'HEAD', folder: '' };
    return fetchRepository({ work, outbound, signal }, place, { uri: place.url }).catch(String);
  }

  for (const name of ['.gitconfig', '.config/git/config'])
    it(`does not configure git with ${name}`, async () => {
      expect(await fetchWith({ [name]: '[invalid' })).to.equal('fetched');
    });

  it('does not supply a login with .netrc', async () => {
    const result = await fetchWith({
      '.netrc': 'machine 127.0.0.1 login ana password word\n',
      '.gitmodules': `[submodule "sub"]\npath = sub\nurl = ${urlOf('private')}\n`,
    });
    expect(authorizations).to.deep.equal([]);
    expect(result).to.include('could not read Username');
  });

  it('does not supply programs through a relative entry of PATH', async () => {
    process.env['PATH'] = `.:${path}`;
    expect(await fetchWith({ git: '#!/bin/sh\nexit 1\n' })).to.equal('fetched');
  });

  it('runs no hooks', async () => {
    // This wrapper makes `git init` install a hook that fails.
    write('template/hooks/post-checkout', '#!/bin/sh\nexit 1\n');
    write(
      'bin/git',
      `#!/bin/sh\nexport PATH='${path}' GIT_TEMPLATE_DIR='${folder}/template'\nexec git "$@"\n`,
    );
    process.env['PATH'] = `${folder}/bin:${path}`;
    expect(await fetchWith({})).to.equal('fetched');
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
    const parts = { work: work as unknown as ImageWork, outbound, signal, client };
    return String(await fetchRepository(parts, place, { uri: url }));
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
