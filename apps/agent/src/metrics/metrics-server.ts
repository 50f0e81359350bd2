/** Serves `GET /metrics` for Prometheus on a separate address, like dockerd's `metrics-addr`. */
import type { Log } from '#libs/log';
import type { FaultDomains } from '#libs/model';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';

export interface MetricsServerOptions {
  /** `host:port`, `[::1]:port`. */
  address: string;
  render(): Promise<Buffer>;
  log: Log;
  faults: FaultDomains;
}

const contentType = 'text/plain; version=0.0.4; charset=utf-8';

export class MetricsServer {
  readonly #options: MetricsServerOptions;
  readonly #server: Server;
  /** Concurrent scrapes share one result. */
  #rendering: Promise<Buffer> | undefined;

  constructor(options: MetricsServerOptions) {
    this.#options = options;
    this.#server = createServer((request, response) => {
      const domain = { kind: 'request', name: `${request.method} ${request.url}` };
      options.faults
        .contain(domain, () => this.#answer(request, response))
        .catch((error: unknown) => {
          options.log('error', 'cannot collect metrics', { error });
          response.writeHead(500).end();
        });
    });
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method !== 'GET' || request.url?.split('?')[0] !== '/metrics') {
      response.writeHead(404, { 'content-type': 'text/plain' }).end('404 page not found\n');
      return;
    }
    this.#rendering ??= this.#options.render().finally(() => (this.#rendering = undefined));
    const bytes = await this.#rendering;
    response.writeHead(200, { 'content-type': contentType }).end(bytes);
  }

  /** A failure to listen is logged, and does not stop the node. */
  start(): void {
    const { address, log } = this.#options;
    const [, host = '', port = ''] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    this.#server.on('error', (error) =>
      log('error', 'metrics are disabled: cannot listen on the metrics address', { address, error }),
    );
    this.#server.listen({ port: Number(port), ...(host === '' ? {} : { host }) });
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
