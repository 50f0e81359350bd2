/** A load balancer in front of a CA, which injects faults as if the CA were overloaded. */
import { readText, send } from '#libs/http';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

/** With `late` and `lost`, the CA has carried out the request. */
type Fault = 503 | 429 | 'late' | 'lost';

export class BusyFront {
  /** The faults for the next requests, by the first segment of their path. */
  faults: Record<string, Fault[]> = {};
  readonly #server: Server;
  readonly #target: { host: string; port: number; ca: string };

  constructor(
    target: { host: string; port: number; ca: string },
    certificate: { key: string; cert: string },
  ) {
    this.#target = target;
    this.#server = createServer(certificate, (request, response) =>
      this.#pass(request, response).catch(() => response.destroy()),
    );
  }

  /**
   * Starts listening, and returns the URL. Pebble builds its own URLs from the Host header, so they also point here.
   */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, this.#target.host), 'listening');
    return `https://${this.#target.host}:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #pass(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url: path = '', headers } = request;
    const fault = this.faults[path.split('/')[1]!]?.shift();
    if (fault === 503) return void response.writeHead(503).end('<html>Service busy</html>');
    if (fault === 429)
      return void response
        .writeHead(429, { 'retry-after': '1' })
        .end('{"type":"urn:ietf:params:acme:error:rateLimited"}');
    const answer = await send({ ...this.#target, protocol: 'https:', method, path, headers, body: request });
    const text = await readText(answer, Infinity);
    if (fault === 'late') await delay(2_000);
    if (fault === 'lost') response.destroy();
    else response.writeHead(answer.statusCode!, answer.headers).end(text);
  }
}
