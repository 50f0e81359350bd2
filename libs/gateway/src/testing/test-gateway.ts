/** A real HAProxy with the configuration rendered from labels, its tasks, and a stand-in for the agent, all on loopback. */
import { findHaproxy } from '#libs/configuration';
import type { NodeId, RevisionId, ServiceId, TaskId } from '#libs/model';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import {
  createServer as createHttpServer,
  request,
  type IncomingHttpHeaders,
  type RequestListener,
} from 'node:http';
import { request as secureRequest } from 'node:https';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  encodeVerdict,
  filesOf,
  gatewayFiles,
  parseLog,
  parseQuestion,
  renderGateway,
  RouteTable,
  type DesiredState,
  type EndpointsItem,
  type GatewayEndpoint,
  type GatewayHost,
  type GatewayInput,
  type GatewayItem,
  type Question,
  type RequestRecord,
  type Verdict,
} from '../index.js';

export const taskPort = 8000;
export type Labels = Record<string, string>;

export interface Setup {
  /** Labels by service name, oldest service first. */
  services: Record<string, Labels>;
  /** The revision of each task. Default: one task of revision `old`. */
  tasks?: Record<string, string[]>;
  /** The share of revision `new`. */
  percent?: number;
  isFailing?: true;
  settings?: Partial<GatewayItem>;
  host?: Partial<GatewayHost>;
  certified?: string[];
  challenged?: string[];
}

/** A request as a task received it. */
export interface Seen {
  service: string;
  revision: string;
  address: string;
  url: string;
  headers: IncomingHttpHeaders;
}

export interface Answer {
  status: number;
  headers: IncomingHttpHeaders;
  body: string;
  /** The request as the responding task received it. */
  seen?: Seen;
}

export interface Sent {
  method?: string;
  headers?: Record<string, string | string[]>;
  body?: string;
}

export function tableOf(services: Setup['services']): RouteTable {
  const table = new RouteTable({ readsTraefikLabels: true });
  for (const [index, [Name, Labels]] of Object.entries(services).entries()) {
    const id = Name as ServiceId;
    table.set(id, {
      id,
      createdAtMs: index,
      spec: { Name, Labels, TaskTemplate: {}, Mode: { Replicated: {} } },
    });
  }
  table.settle();
  return table;
}

export class TestGateway {
  readonly directory = mkdtempSync(join(tmpdir(), 'enxame-gateway-'));
  readonly #subnet = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  readonly address = `${this.#subnet}.1`;
  readonly ports = { http: 8080, https: 8443 };
  readonly records: RequestRecord[] = [];
  readonly questions: Question[] = [];
  state: DesiredState | undefined;
  /** Returns the agent's verdict, or undefined to close the connection without one. */
  judge: (question: Question) => Promise<Verdict | undefined> | Verdict | undefined = () => undefined;
  /** Replaces the tasks' usual answer if it returns true. */
  intercept: (seen: Seen, ...exchange: Parameters<RequestListener>) => boolean = () => false;
  readonly #tasks = new Map<string, { service: string; revision: string }>();
  readonly #servers = new Map<string, Server>();
  readonly #sockets = new Set<Socket>();
  #haproxy: ChildProcess | undefined;

  async open(): Promise<void> {
    const key = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout default.pem.key';
    execFileSync('openssl', `req -x509 ${key} -out default.pem`.split(' '), {
      cwd: this.directory,
      stdio: 'ignore',
    });
    writeFileSync(join(this.directory, 'certificates.list'), 'default.pem\n');
    await this.listen(
      gatewayFiles.askSocket,
      createServer((socket) => this.#answer(socket)),
    );
    const readLog = (input: Socket) =>
      createInterface({ input })
        .on('line', (line) => this.records.push(...parseLog(line)))
        .on('error', () => {});
    await this.listen(gatewayFiles.logSocket, createServer(readLog));
  }

  async close(): Promise<void> {
    await this.#stop();
    for (const socket of this.#sockets) socket.destroy();
    for (const server of this.#servers.values()) server.close();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Listens on a Unix socket in HAProxy's directory, or on `ADDRESS:PORT`. The server is closed with the gateway. */
  async listen(where: string, server: Server): Promise<void> {
    this.#servers.set(where, server);
    server.on('connection', (socket: Socket) => this.#sockets.add(socket.on('error', () => {})));
    const [host, port] = where.split(':');
    await once(
      port ? server.listen(Number(port), host) : server.listen(join(this.directory, where)),
      'listening',
    );
  }

  inputOf({
    services,
    tasks,
    percent,
    isFailing,
    settings,
    host,
    certified,
    challenged,
  }: Setup): GatewayInput {
    this.#tasks.clear();
    const endpointOf = (service: string, revision: string, index: number): GatewayEndpoint => {
      const address = `${this.#subnet}.${2 + this.#tasks.size}`;
      this.#tasks.set(address, { service, revision });
      const ids = {
        taskId: `${service}${index}` as TaskId,
        revisionId: revision as RevisionId,
        nodeId: 'n' as NodeId,
      };
      return { ...ids, address, exposedPort: taskPort };
    };
    const endpoints = Object.keys(services).map(
      (name): EndpointsItem => ({
        kind: 'gateway/endpoints',
        id: name as ServiceId,
        name,
        endpoints: (tasks?.[name] ?? ['old']).map((revision, index) => endpointOf(name, revision, index)),
        ...(percent !== undefined && {
          traffic: { revisionId: 'new' as RevisionId, percent, ...(isFailing && { isFailing }) },
        }),
      }),
    );
    return {
      host: {
        binds: {
          http: [`${this.address}:${this.ports.http}`],
          https: [`${this.address}:${this.ports.https}`],
        },
        connectionsMax: 200,
        globalLines: ['nbthread 1', 'max-spread-checks 10'],
        certificateList: 'certificates.list',
        ...host,
      },
      settings: {
        kind: 'gateway/settings',
        id: 'settings',
        trustedPeers: [],
        expectsProxyProtocol: false,
        writesAccessLog: false,
        ...settings,
      },
      routes: Array.from(tableOf(services).all(), ({ service: { id, name }, routes }) => ({
        kind: 'gateway/routes',
        id,
        name,
        routes,
      })),
      endpoints: new Map(endpoints.map((item) => [item.id, item])),
      certifiedNames: new Set(certified),
      challengedNames: new Set(challenged),
    };
  }

  /** Starts a new HAProxy. Rejects with its error output if the configuration is invalid. */
  async serve(setup: Setup, edit = (file: string) => file): Promise<void> {
    await this.#stop();
    this.records.length = this.questions.length = 0;
    this.state = renderGateway(this.inputOf(setup));
    for (const address of this.#tasks.keys()) {
      if (this.#servers.has(`${address}:${taskPort}`)) continue;
      await this.listen(
        `${address}:${taskPort}`,
        createHttpServer({ maxHeaderSize: 65_536 }, this.#task(address)),
      );
    }
    for (const [name, content] of filesOf(this.state))
      writeFileSync(join(this.directory, name), edit(content));
    const program = findHaproxy();
    if (program === undefined) throw new Error('HAProxy is missing: run "npm run setup"');
    const haproxy = spawn(program, ['-db', '-f', gatewayFiles.config], {
      cwd: this.directory,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#haproxy = haproxy;
    const complaints = text(haproxy.stderr);
    while (!(await this.command('show version').catch(() => ''))) {
      if (haproxy.exitCode !== null) throw new Error(await complaints);
      await sleep(5);
    }
  }

  command(line: string): Promise<string> {
    const socket = connect(join(this.directory, gatewayFiles.apiSocket));
    socket.write(`${line}\n`);
    return text(socket);
  }

  /** Sends the host and path of `url` exactly as they are written. */
  async send(url: string, { method = 'GET', headers, body }: Sent = {}): Promise<Answer> {
    const [, scheme, host = '', path] = /^(https?):\/\/([^/]*)(.*)$/s.exec(url) ?? [];
    const sent = (scheme === 'https' ? secureRequest : request)({
      host: this.address,
      port: this.ports[scheme as 'http'],
      localAddress: '127.0.0.1',
      method,
      path,
      headers: { host, ...headers },
      agent: false,
      servername: '',
      rejectUnauthorized: false,
      maxHeaderSize: 131_072,
    });
    sent.on('error', () => {}).end(body);
    const [response] = await once(sent, 'response');
    const { 'x-seen': seen, ...rest } = response.headers;
    return {
      status: response.statusCode,
      headers: rest,
      body: await text(response),
      ...(seen && { seen: JSON.parse(Buffer.from(seen, 'base64').toString()) }),
    };
  }

  /** Resolves with the records once there are this many. */
  async logged(count: number): Promise<RequestRecord[]> {
    while (this.records.length < count) await sleep(5);
    return this.records;
  }

  #task(address: string): RequestListener {
    return (incoming, response) => {
      const { url = '', headers } = incoming;
      const seen = {
        service: '',
        revision: '',
        ...this.#tasks.get(address),
        address,
        url: url.slice(0, 2_000),
        headers,
      };
      response.setHeader('x-seen', Buffer.from(JSON.stringify(seen)).toString('base64'));
      if (this.intercept(seen, incoming, response)) return;
      response.statusCode = url === '/sick' ? 500 : 200;
      response.setHeader('content-type', 'text/plain').setHeader('x-powered-by', 'app');
      incoming.resume().on('end', () => response.end(url === '/big' ? 'x'.repeat(4_000) : 'ok'));
    };
  }

  #answer(socket: Socket): void {
    let received = Buffer.alloc(0);
    socket.on('data', async (chunk) => {
      received = Buffer.concat([received, chunk]);
      const question = parseQuestion(received);
      if (question === undefined) return;
      this.questions.push(question);
      const verdict = await this.judge(question);
      socket.end(verdict ? encodeVerdict(verdict) : '');
    });
  }

  async #stop(): Promise<void> {
    if (this.#haproxy?.exitCode === null && this.#haproxy.kill('SIGKILL')) await once(this.#haproxy, 'exit');
    this.#haproxy = undefined;
  }
}
