/** `docker search`: a registry's own search where it has one, else its list of repositories. */
import { EnxameError } from '#libs/model';
import { headerOf } from '../outbound/exchange.js';
import { transportError } from '../outbound/transport-error.js';
import type { RegistryAuth, SearchResult } from '../contract.js';
import { defaultDomain, familiarName, splitDomain, type Reference } from '../reference/reference.js';
import { keptSecure, readBounded } from './auth.js';
import type { RegistryClient } from './client.js';
import { registryEndpoint, type Endpoint } from './endpoint.js';
import { fromMirrorsFirst } from './mirrors.js';
import { clientFor, type RegistryContext } from './context.js';
import { fieldsIn } from '../content/json.js';

const answerBytesMax = 4 * 1024 * 1024;
/** The page limit is high, because some registries return only 50 names per page. */
const pagesMax = 10_000;
const namesMax = 1_000_000;
/** Few attempts, because a user is waiting and should learn quickly that the registry is down. */
const attemptsMax = 2;

export interface SearchRequest {
  /** `redis`, `library/redis`, `registry:5000/redis`. */
  term: string;
  limit: number;
  auth?: RegistryAuth;
  signal?: AbortSignal;
}

export async function searchRegistry(
  context: RegistryContext,
  request: SearchRequest,
): Promise<SearchResult[]> {
  const { term, limit, auth, signal } = request;
  const slash = term.indexOf('/');
  const { domain } = splitDomain(term);
  const isHub = domain === defaultDomain;
  const words = isHub ? term : term.slice(slash + 1);
  const reference = { domain, path: words };
  const endpoint = await registryEndpoint(context, reference, signal);
  const baseUrl = isHub ? 'https://index.docker.io' : endpoint.baseUrl;
  const client = clientFor(context, { ...endpoint, baseUrl }, { reference, auth, attemptsMax, signal });
  const found = await readJson(client, `${baseUrl}/v1/search?q=${encodeURIComponent(words)}&n=${limit}`);
  if (found !== undefined) return resultsOf(found.document).slice(0, limit);
  const names: string[] = [];
  let isKnown = false;
  for await (const page of pagesOf(client, `${baseUrl}/v2/_catalog`, 'repositories')) {
    isKnown = true;
    names.push(...page.filter((name) => name.includes(words)));
    if (names.length >= limit) break;
  }
  if (!isKnown) {
    throw new EnxameError(
      'not-found',
      `the registry ${domain} supports neither search nor listing repositories`,
    );
  }
  return names
    .slice(0, limit)
    .map((name) => ({ name: `${domain}/${name}`, description: '', starCount: 0, isOfficial: false }));
}

/** Every tag of a repository, for `docker pull --all-tags`. */
export async function tagsOfRepository(
  context: RegistryContext,
  { reference, auth, signal }: { reference: Reference; auth?: RegistryAuth; signal?: AbortSignal },
): Promise<string[]> {
  const ask = async (endpoint: Endpoint): Promise<string[]> => {
    const client = clientFor(context, endpoint, { reference, auth, signal });
    const tags: string[] = [];
    const url = `${endpoint.baseUrl}/v2/${endpoint.path}/tags/list`;
    for await (const page of pagesOf(client, url, 'tags')) {
      tags.push(...page);
      if (tags.length > namesMax) {
        throw new EnxameError(
          'resource-exhausted',
          `cannot list tags: ${url} returned too many tags (the limit is ${namesMax})`,
        );
      }
    }
    if (tags.length > 0) return tags;
    throw new EnxameError('not-found', `repository ${familiarName(reference)} has no tags or does not exist`);
  };
  return fromMirrorsFirst(context, reference, ask, signal);
}

/** Yields each page, following the `Link` headers. Yields nothing if the registry responds with 404. */
async function* pagesOf(client: RegistryClient, first: string, field: string): AsyncGenerator<string[]> {
  const seen = new Set<string>();
  for (let url: string | undefined = first; url !== undefined && !seen.has(url); ) {
    if (seen.size >= pagesMax) {
      throw new EnxameError(
        'resource-exhausted',
        `cannot list ${field}: ${first} returned too many pages of results (the limit is ${pagesMax})`,
      );
    }
    seen.add(url);
    const page = await readJson(client, url);
    if (page === undefined) return;
    const names: unknown = page.document[field];
    yield Array.isArray(names) ? names.filter((name): name is string => typeof name === 'string') : [];
    url = nextPage(page.link, url);
  }
}

/** `Link: </v2/x/tags/list?last=b>; rel="next"` (RFC 8288). */
function nextPage(link: string | undefined, url: string): string | undefined {
  for (const [, target = '', parameters = ''] of (link ?? '').matchAll(/<([^<>]*)>([^<]*)/g)) {
    if (/\brel\s*=/i.test(parameters) && !/\brel\s*=\s*"?[^";]*\bnext\b/i.test(parameters)) continue;
    if (URL.canParse(target, url)) return keptSecure(new URL(target, url), new URL(url)).href;
  }
  return undefined;
}

interface Page {
  document: Record<string, unknown>;
  link: string | undefined;
}

/** Returns undefined if the registry responds with 404. */
async function readJson(client: RegistryClient, url: string): Promise<Page | undefined> {
  return client.retried(async () => {
    const answer = await client.send('GET', url, { accept: 'application/json' });
    if (answer.statusCode === 404) {
      await answer.body.dump();
      return undefined;
    }
    await client.expect(answer, [200]);
    const bytes = await readBounded(answer.body, answerBytesMax, 'the search response').catch(
      (error: unknown) => {
        throw error instanceof EnxameError ? error : transportError('GET', url, error);
      },
    );
    try {
      const document: unknown = JSON.parse(bytes.toString('utf8'));
      if (typeof document === 'object' && document !== null) {
        return { document: document as Record<string, unknown>, link: headerOf(answer, 'link') };
      }
    } catch {
      // Reported below: the URL exists, but its response is not JSON.
    }
    throw new EnxameError('unavailable', `Get "${url}": the registry's response is not JSON`);
  });
}

function resultsOf(document: Record<string, unknown>): SearchResult[] {
  const results: unknown[] = Array.isArray(document['results']) ? document['results'] : [];
  return results.flatMap((item) => {
    const { name, description, star_count: stars, is_official: official } = fieldsIn(item);
    if (typeof name !== 'string') return [];
    return {
      name,
      description: typeof description === 'string' ? description : '',
      starCount: typeof stars === 'number' ? stars : 0,
      isOfficial: official === true,
    };
  });
}
