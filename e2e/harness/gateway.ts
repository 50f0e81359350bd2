/** Requests through the gateways of a test cluster. They go to a node's address, so no name has to resolve. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { eventually, readProcessFile, type TestCluster } from './cluster.js';

export interface GatewayAnswer {
  status: number;
  headers: IncomingHttpHeaders;
  body: string;
}

export interface GatewayRequest {
  /** Default: 1. */
  node?: number;
  /** A published port to connect to, instead of the gateway's. */
  port?: number;
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  /** The CA certificate in PEM. If unset, any certificate is accepted. */
  ca?: string;
  waitMs?: number;
}

export class GatewayClient {
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  get nodes(): number[] {
    return Array.from({ length: this.#cluster.managers + this.#cluster.workers }, (_, index) => index + 1);
  }

  /** Sends one request, such as `https://app.localhost/json`, on a new connection. Does not follow redirects. */
  async send(url: string, options: GatewayRequest = {}): Promise<GatewayAnswer> {
    const { node = 1, port, method = 'GET', headers, body, ca, waitMs = 30_000 } = options;
    const { protocol, host, hostname, pathname, search } = new URL(url);
    const settings: RequestOptions = {
      host: this.#cluster.addressOf(node),
      port,
      method,
      path: pathname + search,
      headers: { host, ...headers },
      servername: hostname,
      ca,
      rejectUnauthorized: ca !== undefined,
      agent: false,
      signal: AbortSignal.timeout(waitMs),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (protocol === 'https:' ? httpsRequest : httpRequest)(settings, resolve).on('error', reject).end(body);
    });
    return { status: response.statusCode ?? 0, headers: response.headers, body: await text(response) };
  }

  /**
   * Opens an upgraded connection to the demo's `/ws`, which echoes every byte. If `port` is set, connects to that
   * published port instead of the gateway.
   */
  async upgrade(host: string, node = 1, port?: number): Promise<Socket> {
    const handshake = { 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==', 'sec-websocket-version': '13' };
    const headers = { host, connection: 'upgrade', upgrade: 'websocket', ...handshake };
    const options = { host: this.#cluster.addressOf(node), path: '/ws', headers, servername: host };
    const call = (port ? httpRequest : httpsRequest)({
      ...options,
      port,
      rejectUnauthorized: false,
      agent: false,
    }).end();
    const [, socket] = (await once(call, 'upgrade', { signal: AbortSignal.timeout(30_000) })) as [
      unknown,
      Socket,
    ];
    return socket.on('error', () => socket.destroy());
  }

  /** HAProxy's master process on a node, and its workers. */
  processes(node: number): { master: number; workers: number[] } {
    const master = Number(
      readFileSync(`/run/enxame/${this.#cluster.name}/node-${node}/gateway/master.pid`, 'utf8'),
    );
    const children = readProcessFile(master, `task/${master}/children`);
    return { master, workers: children.split(' ').filter(Boolean).map(Number) };
  }

  /** Waits until the URL has this status on every node, or on `options.node`. Returns the last answer. */
  async until(url: string, status = 200, options: GatewayRequest = {}): Promise<GatewayAnswer> {
    let answer: GatewayAnswer | undefined;
    for (const node of options.node === undefined ? this.nodes : [options.node]) {
      answer = await eventually(`status ${status} for ${url} on node ${node}`, 60_000, async () => {
        const got = await this.send(url, { ...options, node });
        if (got.status !== status) throw new Error(`${got.status} ${got.body}`);
        return got;
      });
    }
    return answer!;
  }
}
