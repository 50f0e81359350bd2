/** Connects ioredis to a `rediss://` server with the machine's CAs and proxies. */
import { connectOutside } from '#libs/http';
import { AbstractConnector, type RedisOptions } from 'ioredis';
import { Socket } from 'node:net';

interface Options {
  host: string;
  port: number;
  connectTimeout: number;
  disconnectTimeout: number;
}

/**
 * Returns the connector class. It is defined inside a function, so that a manager without Redis never loads ioredis.
 */
export const tlsConnector = (): RedisOptions['Connector'] =>
  class extends AbstractConnector {
    readonly #options: Options;

    constructor(options: unknown) {
      super((options as Options).disconnectTimeout);
      this.#options = options as Options;
    }

    async connect(): Promise<Socket> {
      const { host, port, connectTimeout } = this.#options;
      this.connecting = true;
      this.stream = await connectOutside({ host, port }, connectTimeout).catch((error: Error) => {
        // Return a closed socket, so that ioredis reports `firstError` and tries again. After a rejection it would stop
        // for good.
        this.firstError = error;
        return new Socket().destroy();
      });
      return this.connecting ? this.stream : this.stream.destroy();
    }
  };
