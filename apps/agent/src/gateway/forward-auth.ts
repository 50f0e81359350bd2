/** Asks another server whether a request may pass, the way Traefik's `forwardAuth` middleware does. */
import { createTlsAgent, proxyFor, readBytes, send, sendOutside, type HttpRequest } from '#libs/http';
import type { EndpointsItem, ForwardAuth, GatewayEndpoint, Question, Verdict } from '#libs/gateway';
import { EnxameError } from '#libs/model';
import { lookup } from 'node:dns/promises';
import { Agent as HttpAgent, type IncomingMessage } from 'node:http';
import { BlockList, isIP } from 'node:net';
import { urlToHttpOptions } from 'node:url';

type Check = Extract<Question, { kind: 'check' }>;

const answerMsMax = 30_000;
/** A larger body does not fit into HAProxy's response to a denied request. */
const bodyBytesMax = 16_000;
const ownHeaders = new Set(
  'host connection keep-alive proxy-authorization te trailer transfer-encoding upgrade content-length expect x-forwarded-method x-forwarded-uri'.split(
    ' ',
  ),
);

/**
 * Addresses that an auth server must not have. From the agent, they reach programs on the node that no container can.
 */
const nodeOnly = new BlockList();
nodeOnly.addSubnet('127.0.0.0', 8);
nodeOnly.addSubnet('0.0.0.0', 8);
nodeOnly.addSubnet('169.254.0.0', 16);
nodeOnly.addSubnet('::', 127, 'ipv6');

const deniedInRehearsal: Verdict = {
  isAllowed: false,
  status: 503,
  headers: [['content-type', 'text/plain']],
  body: Buffer.from('This cluster is a rehearsal, and does not ask auth servers outside it.\n'),
};

export interface ForwardAuthOptions {
  /** The source address for connections to tasks. */
  source: string;
  endpointsOf(serviceId: NonNullable<ForwardAuth['serviceId']>): EndpointsItem | undefined;
  /** Whether the cluster is a rehearsal that must not reach the outside. */
  blocksOutside?(): boolean;
  /** Replaces the machine's resolver. */
  lookup?(name: string): Promise<{ address: string; family: number }>;
}

export class ForwardAuthClient {
  readonly #options: ForwardAuthOptions;
  // The timeout is shorter than any server's idle timeout, so that no request goes to a connection that is closing.
  readonly #http = new HttpAgent({ keepAlive: true, timeout: 1_000 });
  readonly #https = createTlsAgent({ usesProxy: false });
  #turn = 0;

  constructor(options: ForwardAuthOptions) {
    this.#options = options;
  }

  /** Rejects if the auth server cannot be reached. */
  async ask(auth: ForwardAuth, check: Check): Promise<Verdict> {
    if (auth.serviceId === undefined && this.#options.blocksOutside?.()) return deniedInRehearsal;
    const signal = AbortSignal.timeout(answerMsMax);
    // The second try goes to the next task, in case the first is stopping.
    const response = await this.#send(auth, check, signal).catch(() => this.#send(auth, check, signal));
    const body = await readBytes(response, bodyBytesMax);
    const status = response.statusCode ?? 500;
    const headers = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
    );
    if (status < 200 || status > 299) return { isAllowed: false, status, headers, ...(body && { body }) };
    const { responseHeaders, responseHeaderPrefix: prefix } = auth;
    const isCopied = (name: string): boolean =>
      responseHeaders.includes(name) || (prefix !== undefined && name.startsWith(prefix));
    const cookies = (response.headers['set-cookie'] ?? []).filter((cookie) =>
      auth.responseCookies?.includes(cookie.split('=')[0]!.trim()),
    );
    return { isAllowed: true, requestHeaders: headers.filter(([name]) => isCopied(name)), cookies };
  }

  stop(): void {
    this.#http.destroy();
    this.#https.destroy();
  }

  async #send(auth: ForwardAuth, check: Check, signal: AbortSignal): Promise<IncomingMessage> {
    const url = new URL(auth.address);
    const name = url.hostname.replace(/^\[|\]$/g, '');
    const isTls = url.protocol === 'https:';
    const isSent = (header: string): boolean =>
      !ownHeaders.has(header) &&
      (header.startsWith('x-forwarded-') ||
        (auth.requestHeaders?.some((each) => each.toLowerCase() === header) ?? true));
    const headers: Record<string, string[] | string> = Object.create(null);
    for (const [header, value] of check.headers)
      if (isSent(header)) headers[header] = [...(headers[header] ?? []), value];
    const options = {
      headers: {
        ...headers,
        host: url.host,
        'x-forwarded-method': check.method,
        'x-forwarded-uri': check.target,
      },
      servername: isIP(name) === 0 ? name : '',
      rejectUnauthorized: !auth.skipsTlsVerification,
      signal,
    };
    // Plain HTTP never goes to a proxy, which would see the visitors' cookies.
    if (isTls && auth.serviceId === undefined && proxyFor(url) !== undefined) {
      // Reject loopback and link-local hosts here too, because the proxy may run on this node. Ignore a failed lookup,
      // because the proxy may be able to resolve the name.
      await this.#destination(auth, name).catch((error: unknown) => {
        if (error instanceof EnxameError) throw error;
      });
      return sendOutside(url, options);
    }
    const agent = isTls ? this.#https : this.#http;
    return send({ ...urlToHttpOptions(url), ...(await this.#destination(auth, name)), ...options, agent });
  }

  async #destination({ serviceId }: ForwardAuth, name: string): Promise<HttpRequest> {
    if (serviceId === undefined) {
      const { address, family } = await (this.#options.lookup ?? lookup)(name);
      if (nodeOnly.check(address, family === 6 ? 'ipv6' : 'ipv4'))
        throw new EnxameError(
          'forbidden',
          `the forward auth host ${name} resolves to a loopback or link-local address, which is not allowed. Use the name of a service instead`,
        );
      return { hostname: address };
    }
    const { endpoints = [] } = this.#options.endpointsOf(serviceId) ?? {};
    const endpoint = endpoints[this.#turn++ % endpoints.length];
    if (endpoint === undefined) throw new EnxameError('unavailable', `service ${name} has no running task`);
    return { hostname: endpoint.address, localAddress: sourceFor(endpoint, this.#options.source) };
  }
}

/** Undefined for a task on the host network, which is reached from the default address like any other machine. */
export function sourceFor({ isOnHost }: GatewayEndpoint, source: string): string | undefined {
  return isOnHost ? undefined : source;
}
