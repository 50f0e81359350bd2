/** Real local servers that alerts are sent to. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { SMTPServer } from 'smtp-server';
import { eventually, type TestCluster } from './cluster.js';

export interface ReceivedNotice {
  id: string;
  type: 'problem' | 'reminder' | 'resolved' | 'event' | 'test';
  key: string;
  message: string;
  details: string[];
  commands: string[];
  service?: string;
  manager: string;
}

/** What each service answers to a message that it has posted, by the first word of the request's path. */
const confirmations: Readonly<Record<string, string>> = {
  slack: 'ok',
  mattermost: 'ok',
  discord: '{"id":"1","channel_id":"2"}',
  ntfy: '{"id":"1","event":"message"}',
};

export class HttpReceiver {
  /** The requests that were answered with 200. */
  readonly requests: { path: string; headers: IncomingHttpHeaders; body: string }[] = [];
  /** The status of the next answers. `never` leaves requests hanging. */
  answer: number | 'never' = 200;
  url = '';
  readonly #server = createServer((request, response) => {
    text(request).then(
      (body) => {
        if (this.answer === 200)
          this.requests.push({ path: request.url ?? '', headers: request.headers, body });
        if (this.answer !== 'never')
          response.writeHead(this.answer).end(confirmations[/\w+/.exec(request.url ?? '')?.[0] ?? '']);
      },
      () => response.destroy(),
    );
  });

  /** `namespace`: the network namespace that has the address, if it is not this process's. */
  static async start(host: string, namespace?: string): Promise<HttpReceiver> {
    const receiver = new HttpReceiver();
    const server = receiver.#server;
    await once(
      server.listen(namespace === undefined ? { host, port: 0 } : await listenIn(namespace, host)),
      'listening',
    );
    receiver.url = `http://${host}:${(server.address() as AddressInfo).port}/`;
    return receiver;
  }

  /** Returns the notices received from `--webhook` destinations. */
  notices(): ReceivedNotice[] {
    return this.requests.flatMap(({ headers, body }) =>
      'webhook-id' in headers ? (JSON.parse(body) as ReceivedNotice) : [],
    );
  }

  async close(): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, 'close');
  }
}

/** A socket stays in the namespace where it was opened, so a short-lived process opens it there and hands it over. */
function listenIn(namespace: string, host: string): Promise<Server> {
  const script = `const server = require('net').createServer().listen(0, process.argv[1], () => process.send('', server))`;
  const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, '-e', script, host], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  return new Promise((resolve, reject) => {
    let server: Server | undefined;
    child.once('message', (_message, handle) => {
      server = handle as Server;
      child.kill();
    });
    child
      .once('error', reject)
      .once('exit', () => (server ? resolve(server) : reject(new Error(`cannot listen in ${namespace}`))));
  });
}

export interface ReceivedMail {
  type: string;
  key: string;
  subject: string;
  text: string;
}

export class MailReceiver {
  readonly mails: ReceivedMail[] = [];
  url = '';
  readonly #server = new SMTPServer({
    authOptional: true,
    disableReverseLookup: true,
    disabledCommands: ['STARTTLS'],
    closeTimeout: 100,
    onData: (stream, _session, done) => {
      text(stream).then((source) => {
        this.mails.push(parseMail(source));
        done();
      }, done);
    },
  });

  static async start(host: string): Promise<MailReceiver> {
    const receiver = new MailReceiver();
    // Tests kill managers in the middle of a connection.
    receiver.#server.on('error', () => undefined);
    const listener = receiver.#server.listen(0, host);
    await once(listener, 'listening');
    receiver.url = `smtp://${host}:${(listener.address() as AddressInfo).port}`;
    return receiver;
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }
}

function parseMail(source: string): ReceivedMail {
  const end = source.indexOf('\r\n\r\n');
  const [head, body] = [source.slice(0, end).replace(/\r\n(?=[ \t])/g, ''), source.slice(end + 4)];
  const header = (name: string): string => new RegExp(`^${name}: *(.*)`, 'im').exec(head)?.[1] ?? '';
  const unquoted = (quoted: string): string =>
    decodeURIComponent(quoted.replaceAll('=\r\n', '').replaceAll('%', '%25').replaceAll('=', '%'));
  return {
    type: header('X-Enxame-Type'),
    key: header('X-Enxame-Key'),
    subject: header('Subject').replace(/=\?UTF-8\?Q\?(.*?)\?= ?/g, (_all, word: string) =>
      unquoted(word.replaceAll('_', ' ')),
    ),
    text: header('Content-Transfer-Encoding') === 'quoted-printable' ? unquoted(body) : body,
  };
}

/** A leader that dies between sending a message and storing that fact causes a repeat. Wait for this before killing one. */
export async function allDelivered(cluster: TestCluster, node = 1): Promise<void> {
  await eventually('every alert to be delivered', 60_000, async () => {
    const { body } = await cluster.ask<{ destinations?: { waiting: number }[] }>(
      node,
      'GET',
      '/enxame/v1/alerts',
    );
    return body.destinations?.every(({ waiting }) => waiting === 0);
  });
}
