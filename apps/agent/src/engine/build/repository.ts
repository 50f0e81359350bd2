/** Files from git: a build context by `URL#REF:FOLDER`, and `ADD` of one. The node's own `git` fetches them. */
import { proxyVariables } from '#libs/http';
import type { ImageWork, Outbound, SourceTree } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import type { BuildClient } from './build-client.js';
import { openAgentSocket } from './ssh-socket.js';
import { shownUrl } from './download.js';

const run = promisify(execFile);
const outputBytesMax = 16 * 1024 * 1024;
const defaultRef = 'HEAD';

export interface GitPlace {
  /** The URL to pass to git. */
  url: string;
  ref: string;
  folder: string;
  /** The required commit, as a prefix of its hash. */
  commit?: string;
}

/** Undefined when the text does not name a repository, by the rules of Docker's reference. */
export function gitPlaceOf(text: string): GitPlace | undefined {
  const isGit =
    /^(?:git:\/\/|ssh:\/\/|git@|github\.com\/)/.test(text) ||
    /^https?:\/\/[^#?]+\.git(?:[#?].*)?$/.test(text);
  if (!isGit) return undefined;
  const [before = '', fragment = ''] = text.split('#', 2);
  const [address = '', query] = before.split('?', 2);
  if (query !== undefined && fragment !== '')
    throw invalidArgument(
      `invalid repository URL ${shownUrl(text)}: select a revision with either "?" or "#", not both`,
    );
  const [inFragment = '', folderInFragment = ''] = fragment.split(':', 2);
  const { ref = inFragment, folder = folderInFragment, commit } = placeInQuery(query ?? '');
  if (ref.startsWith('-')) throw invalidArgument(`invalid refspec: ${ref}`);
  const url = address.startsWith('github.com/') ? `https://${address}` : address;
  return { url, ref: ref || defaultRef, folder, ...(commit === undefined ? {} : { commit }) };
}

const refsOf: Readonly<Record<string, string>> = { ref: '', tag: 'refs/tags/', branch: 'refs/heads/' };

/** `tag=v1&subdir=docker&checksum=0a1b`, by the rules of Docker's "URL queries". */
function placeInQuery(query: string): Partial<Pick<GitPlace, 'ref' | 'folder' | 'commit'>> {
  const place: ReturnType<typeof placeInQuery> = {};
  for (const [name, value] of new URLSearchParams(query)) {
    const prefix = Object.hasOwn(refsOf, name) ? refsOf[name] : undefined;
    if (prefix !== undefined && place.ref !== undefined)
      throw invalidArgument('a repository URL may have only one of the parameters "ref", "tag" and "branch"');
    if (prefix !== undefined) place.ref = value.startsWith('refs/') ? value : prefix + value;
    else if (name === 'subdir') place.folder = value.replace(/^\/+/, '');
    else if (name === 'checksum' || name === 'commit') place.commit = value;
    else
      throw invalidArgument(
        `unknown parameter "${name}" in a repository URL: use ref, tag, branch, subdir or checksum`,
      );
  }
  // If only a commit is given, use it as the ref.
  return place.ref === undefined && place.commit !== undefined ? { ...place, ref: place.commit } : place;
}

/** A source that a build fetched, other than an image from a registry. */
export interface FetchedSource {
  uri: string;
  digest: Readonly<Record<string, string>>;
}

export interface FetchParts {
  work: ImageWork;
  outbound: Outbound;
  signal: AbortSignal;
  onSource?(source: FetchedSource): void;
  /** Provides the credentials for private repositories. */
  client?: RepositoryKeys;
}

export type RepositoryKeys = Pick<BuildClient, 'secret' | 'sshAgent'>;

/**
 * Returns git's environment for a private repository. It uses the client's SSH agent, or the client's secrets with
 * BuildKit's names, host-specific ones first. Secrets stay off the command line, which other users of the node could
 * read.
 */
async function access(
  url: string,
  client: RepositoryKeys | undefined,
): Promise<{ env: Record<string, string>; end(): void }> {
  const none = { env: {}, end: () => undefined };
  if (client === undefined) return none;
  if (!/^https?:/.test(url)) {
    const connect = await client.sshAgent('default');
    if (connect === undefined) return none;
    const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
    const { path, close } = await openAgentSocket(connect, { mode: 0o700, ...owner });
    return { env: { SSH_AUTH_SOCK: path }, end: close };
  }
  const { host } = new URL(url);
  for (const id of [
    `GIT_AUTH_HEADER.${host}`,
    `GIT_AUTH_TOKEN.${host}`,
    'GIT_AUTH_HEADER',
    'GIT_AUTH_TOKEN',
  ]) {
    const secret = await client.secret(id);
    if (secret === undefined) continue;
    const token = Buffer.from(`x-access-token:${secret.toString()}`).toString('base64');
    const header = id.startsWith('GIT_AUTH_TOKEN') ? `basic ${token}` : secret.toString();
    // On GitHub the header applies to the whole host, because submodules usually have the same owner.
    const [scope = url] = /^https:\/\/(?:www\.)?github\.com\//.exec(url) ?? [];
    const setting = { KEY_0: `http.${scope}.extraheader`, VALUE_0: `Authorization: ${header}`, COUNT: '1' };
    const env = Object.entries(setting).map(([name, value]) => [`GIT_CONFIG_${name}`, value]);
    return { ...none, env: Object.fromEntries(env) };
  }
  return none;
}

/** Fetches a single commit with its submodules. The `.git` directory is included only with `keepGitDir`. */
export async function fetchRepository(
  { work, outbound, signal, onSource, client }: FetchParts,
  { url, ref, folder, commit: wanted }: GitPlace,
  options: {
    /** The name under which `onSource` reports the repository. */
    uri: string;
    keepGitDir?: boolean;
    /** The required commit, as a prefix of its hash. Empty allows any commit. */
    commit?: string;
  },
): Promise<SourceTree> {
  const { env, end } = await access(url, client);
  const checkout = await mkdtemp(join(tmpdir(), 'enxame-git-')).catch((error: unknown) => {
    end();
    throw error;
  });
  const git = (...args: string[]): Promise<string> => runGit(checkout, args, { outbound, signal, env });
  try {
    await git('init', '--quiet');
    await git('remote', 'add', 'origin', url);
    try {
      await git('fetch', '--quiet', '--depth', '1', 'origin', ref);
    } catch (error) {
      if (signal.aborted || isWithoutGit(error)) throw error;
      // Fall back to a full fetch: plain HTTP servers do not support shallow fetches, and few servers accept an
      // abbreviated commit hash.
      await git('fetch', '--quiet', '--tags', 'origin', '+refs/heads/*:refs/remotes/origin/*');
      await git('fetch', '--quiet', 'origin', ref).catch(() => git('update-ref', 'FETCH_HEAD', ref));
    }
    await git('checkout', '--quiet', '--force', 'FETCH_HEAD');
    const commit = (await git('rev-parse', 'HEAD')).trim();
    const other = [options.commit, wanted].find((each = '') => !commit.startsWith(each));
    if (other !== undefined)
      throw invalidArgument(`expected checksum to match ${other}, got ${commit} for ${ref}`);
    onSource?.({ uri: options.uri, digest: { sha1: commit } });
    if (existsSync(join(checkout, '.gitmodules')))
      await git('submodule', '--quiet', 'update', '--init', '--recursive', '--depth=1');
    if (options.keepGitDir !== true) await rm(join(checkout, '.git'), { recursive: true });
    return await work.imageTree([checkout], `/${folder}`);
  } finally {
    end();
    await rm(checkout, { recursive: true, force: true });
  }
}

/** Runs git in a checkout. Git runs as root, so nothing in the checkout may configure it or the programs it starts. */
async function runGit(
  folder: string,
  args: readonly string[],
  { outbound, signal, env: further }: Pick<FetchParts, 'outbound' | 'signal'> & { env: object },
): Promise<string> {
  const env = {
    ...proxyVariables(outbound.proxies),
    // Drop relative entries, which would find programs in the checkout.
    PATH: process.env['PATH']?.split(':').filter(isAbsolute).join(':') || undefined,
    // Without a home there is no .gitconfig, .netrc or XDG directory. ssh takes its home from /etc/passwd.
    HOME: '/dev/null',
    // Git must not ask for a password, and a submodule must not name files of this node.
    GIT_TERMINAL_PROMPT: '0',
    // Like BuildKit, accept the key of an unknown host. The key is not saved, because ssh writes new keys to the first
    // file, /dev/null.
    GIT_SSH_COMMAND:
      "ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new -o 'UserKnownHostsFile=/dev/null ~/.ssh/known_hosts'",
    GIT_ALLOW_PROTOCOL: 'http:https:git:ssh',
    GIT_CONFIG_NOSYSTEM: '1',
    LC_ALL: 'C',
    ...further,
  };
  // Some versions of git let a submodule write into `.git`, so hooks are turned off.
  const argv = ['-c', 'core.hooksPath=/dev/null', ...args];
  try {
    const { stdout } = await run('git', argv, { cwd: folder, env, signal, maxBuffer: outputBytesMax });
    return stdout;
  } catch (error) {
    signal.throwIfAborted();
    if (isWithoutGit(error)) {
      throw new EnxameError(
        'not-implemented',
        'cannot fetch from a repository: git is not installed on this node',
        {
          cause: error,
        },
      );
    }
    const { stderr = '', message } = error as Error & { stderr?: string };
    throw new EnxameError('invalid-argument', `git ${args[0]}: ${stderr.trim() || message}`, {
      cause: error,
    });
  }
}

function isWithoutGit(error: unknown): boolean {
  const cause = error instanceof EnxameError ? error.cause : error;
  return cause instanceof Error && 'code' in cause && cause.code === 'ENOENT';
}
