/** Publishes the healthy gateways through version 4 of Cloudflare's API. */
import { readText, sendOutside } from '#libs/http';
import { describeError } from '#libs/model';
import { isIP } from 'node:net';
import { canonical } from './choice.js';
import type { Provider } from './failover-tables.js';
import { ProviderError } from './provider-error.js';

const api = 'https://api.cloudflare.com/client/v4';
const timeoutMs = 10_000;
const answerBytesMax = 4 * 2 ** 20;
/** Cloudflare blocks a client that has exceeded its limit for this long. */
const blockedMs = 300_000;
/** The TTL of proxied records, which means "automatic". */
const automaticTtl = 1;

interface DnsRecord {
  id: string;
  name: string;
  type: string;
  content: string;
  ttl: number;
  proxied?: boolean;
}

interface Answer<Result> {
  success?: boolean;
  errors?: { code: number; message: string }[];
  result: Result;
  result_info?: { total_pages?: number };
}

type Send = typeof sendOutside;

export class Cloudflare {
  readonly #provider: Provider;
  readonly #signal: AbortSignal;
  readonly #send: Send;

  constructor(provider: Provider, signal: AbortSignal, send: Send = sendOutside) {
    this.#provider = provider;
    this.#signal = signal;
    this.#send = send;
  }

  /** Rejects unless every name's records can be read. */
  check(): Promise<void> {
    return this.#eachName(async () => undefined);
  }

  /** Adds records before it deletes any, so that a name is never without one. */
  publish(addresses: readonly string[]): Promise<void> {
    return this.#eachName(async (name, path, records) => {
      // If any record is proxied, proxy the new ones too. A record without the proxy would reveal the servers that the
      // others hide.
      const proxied = records.some((record) => record.proxied);
      const ttl = proxied ? automaticTtl : this.#provider.ttlSeconds;
      for (const content of addresses) {
        const record = records.find((each) => canonical(each.content) === content);
        const type = isIP(content) === 6 ? 'AAAA' : 'A';
        if (record === undefined) await this.#call('POST', path, { type, name, content, ttl, proxied });
        else if (!proxied && record.ttl !== ttl) await this.#call('PATCH', `${path}/${record.id}`, { ttl });
      }
      for (const { id, content } of records)
        if (!addresses.includes(canonical(content))) await this.#call('DELETE', `${path}/${id}`);
    });
  }

  /** A name that fails does not keep the others from being done. */
  async #eachName(work: (name: string, path: string, records: DnsRecord[]) => Promise<void>): Promise<void> {
    const zones = await this.#list<{ id: string; name: string }>('/zones?per_page=50');
    zones.sort((a, b) => b.name.length - a.name.length);
    let first: ProviderError | undefined;
    for (const name of this.#provider.names) {
      try {
        const zone = zones.find((each) => `.${name}`.endsWith(`.${each.name}`));
        if (zone === undefined) throw new ProviderError('the Cloudflare token has no access to its zone');
        const path = `/zones/${zone.id}/dns_records`;
        const records = (
          await this.#list<DnsRecord>(`${path}?per_page=100&name=${encodeURIComponent(name)}`)
        ).filter((record) => record.name === name);
        if (records.some(({ type }) => type === 'CNAME'))
          throw new ProviderError('it is an alias (CNAME), and so cannot have addresses');
        await work(
          name,
          path,
          records.filter(({ type }) => type === 'A' || type === 'AAAA'),
        );
      } catch (error) {
        if (!(error instanceof ProviderError) || error.retryAfterMs !== undefined) throw error;
        first ??= new ProviderError(`${name}: ${error.message}`, error.detail);
      }
    }
    if (first) throw first;
  }

  async #list<Item>(path: string): Promise<Item[]> {
    const items: Item[] = [];
    for (let page = 1; ; page++) {
      const { result, result_info: info } = await this.#call<Item[]>('GET', `${path}&page=${page}`);
      items.push(...result);
      if (page >= (info?.total_pages ?? 1)) return items;
    }
  }

  async #call<Result>(method: string, path: string, body?: object): Promise<Answer<Result>> {
    const unreachable = (error: unknown): never => {
      throw new ProviderError('Cloudflare cannot be reached', describeError(error));
    };
    const response = await this.#send(new URL(api + path), {
      method,
      headers: {
        authorization: `Bearer ${this.#provider.cloudflareToken}`,
        'content-type': 'application/json',
      },
      body: body && JSON.stringify(body),
      signal: this.#signal,
      timeoutMs,
    }).catch(unreachable);
    const { statusCode: status, headers } = response;
    const text = await readText(response, answerBytesMax).catch(unreachable);
    if (status === 429) {
      const waitMs = Number(headers['retry-after']) * 1_000;
      throw new ProviderError(
        "Cloudflare's rate limit is exhausted",
        '',
        waitMs > 0 ? Math.min(waitMs, blockedMs) : blockedMs,
      );
    }
    const answer = headers['content-type']?.includes('json')
      ? (JSON.parse(text) as Answer<Result>)
      : undefined;
    // The answer to a deletion may lack `success`.
    if (status === 200 && answer && answer.success !== false) return answer;
    const detail = answer?.errors?.map(({ code, message }) => `${message} (code ${code})`).join('; ');
    throw new ProviderError(`Cloudflare answered with status ${status}`, detail);
  }
}
