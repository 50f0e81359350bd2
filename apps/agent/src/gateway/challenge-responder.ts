/** Answers the ACME challenges that HAProxy passes on. Every gateway has all of them, so the CA may reach any node. */
import { httpChallengePath, tlsChallengeProtocol, type ChallengeItem } from '#libs/model';
import { createServer as createHttpServer } from 'node:http';
import type { Server, Socket } from 'node:net';
import { createSecureContext, createServer as createTlsServer } from 'node:tls';

/** Anyone on the internet can reach these servers, and they must not use up the agent's file descriptors. */
const connectionsMax = 256;
const connectionMsMax = 5_000;

/** The caller makes both servers listen, and closes them. */
export class ChallengeResponder {
  /** For HTTP-01. */
  readonly http: Server;
  /** For TLS-ALPN-01. */
  readonly tls: Server;

  /** `challenges` returns the current items by host name. */
  constructor(challenges: () => ReadonlyMap<string, ChallengeItem>) {
    this.http = createHttpServer(({ headers: { host = '' }, url }, response) => {
      const challenge = challenges().get(host.toLowerCase().replace(/\.?(:\d+)?$/, ''));
      const isKnown = challenge?.type === 'http-01' && url === httpChallengePath + challenge.token;
      response.writeHead(isKnown ? 200 : 404, { 'Content-Type': 'text/plain', Connection: 'close' });
      response.end(isKnown ? challenge.keyAuthorization : 'no such ACME challenge\n');
    });
    this.tls = createTlsServer(
      {
        ALPNProtocols: [tlsChallengeProtocol],
        SNICallback(name, done) {
          const challenge = challenges().get(name.toLowerCase());
          if (challenge?.type !== 'tls-alpn-01') done(new Error('no such ACME challenge'));
          else done(null, createSecureContext({ cert: challenge.pem, key: challenge.pem }));
        },
      },
      // Close the connection at once, because the CA needs only the handshake.
      (socket) => socket.on('error', () => socket.destroy()).end(),
    );
    for (const server of [this.http, this.tls]) {
      server.maxConnections = connectionsMax;
      server.on('connection', (socket: Socket) => {
        const timer = setTimeout(() => socket.destroy(), connectionMsMax).unref();
        socket.once('close', () => clearTimeout(timer));
      });
    }
  }
}
