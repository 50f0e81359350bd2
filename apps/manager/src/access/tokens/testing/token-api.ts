/** The real API with its HTTPS port open on loopback. The node's agent is a server that records what reaches it. */
import { loginPaths } from '#libs/pki';
import { clusterHealth, EnxameError, stackLabel, type NodeConfig } from '#libs/model';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { Role } from '../../../api/routing/index.js';
import { openTestApi, smallCluster, type TestApi } from '../../../api/testing/test-api.js';
import type { CreatedTokenDto } from '../token.dto.js';
import { type JobIssuer } from '../../logins/testing/job-issuer.js';
import { type LoginsDto } from '../../logins/logins.dto.js';

export interface Reply {
  status: number;
  text: string;
}

export class TokenApi {
  /** Request lines, with the Authorization header if there was one. */
  readonly atAgent: string[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), 'enxame-tokens-'));
  readonly #agent = createServer(({ method, url = '', headers }, response) => {
    this.atAgent.push(`${method} ${url} ${headers.authorization ?? ''}`.trim());
    if (url.endsWith(clusterHealth))
      return void response.end(
        '{"services":[{"tasks":[{"lastLogLine":"hunter2","healthCheck":{"exitCode":1,"output":"hunter2"}}]}]}',
      );
    response.end(url.includes('/volumes') ? '{"Volumes":[{"Options":{"o":"password=hunter2"}}]}' : '[]');
  });
  local!: TestApi;
  url = '';
  clockAheadMs = 0;
  hasQuorum = true;
  #count = 0;
  #tls: { ca: string | undefined; secureContext: SecureContext } | undefined;

  async start(publicApi: NodeConfig['publicApi'] = {}): Promise<this> {
    const apiSocket = join(this.#directory, 'agent.sock');
    await once(this.#agent.listen(apiSocket), 'listening');
    const config = {
      nodeName: 'node-1',
      address: '10.9.0.1',
      clusterPort: 2377,
      apiSocket,
      managerSocket: join(this.#directory, 'manager.sock'),
    };
    this.local = await openTestApi(await smallCluster(), undefined, {
      config: { ...config, publicApi: { address: '127.0.0.1', port: 0, ...publicApi } } as NodeConfig,
      clock: { nowMs: () => Date.now() + this.clockAheadMs },
      randomBytes,
      leadership: {
        leaderId: () => 'r1',
        leaderNode: () => undefined,
        leading: true,
        current: async () => {
          if (!this.hasQuorum) throw new EnxameError('not-manager', 'no leader');
        },
      },
    });
    return this;
  }

  /** From now on the agent accepts upgrades, as for an exec, and echoes what follows the request's head. */
  echoUpgrades(): void {
    this.#agent.on('upgrade', (_request, socket) => {
      socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n');
      socket.on('error', () => socket.destroy()).pipe(socket);
    });
  }

  async close(): Promise<void> {
    await this.local.close();
    this.#agent.close().closeAllConnections();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Gives a stack the network that its token's services need, and returns their `Networks`. */
  async networkOf(stack: string): Promise<{ Target: string }[]> {
    const Name = `${stack}_default`;
    await this.local.call('POST', '/networks/create', {
      Name,
      Driver: 'overlay',
      Labels: { [stackLabel]: stack },
    });
    return [{ Target: Name }];
  }

  async token(role: Role, more: object = {}): Promise<string> {
    const body = { name: `${role}-${++this.#count}`, role, ...more };
    const created = await this.local.call('POST', '/enxame/v1/tokens', body);
    if (created.status !== 201) throw new Error(JSON.stringify(created));
    const { token, url = '' } = created.body as CreatedTokenDto;
    this.url = url;
    return token;
  }

  /** Adds a rule for the main branch of repository 123, and returns the audience. */
  async trust(issuer: JobIssuer, rule: object): Promise<string> {
    const { store } = this.local;
    await store.propose(
      Array.from(store.view().nodes.all(), ({ id, description }) => ({
        op: 'patch' as const,
        table: 'nodes' as const,
        id,
        fields: { description: { ...description, features: ['logins'] } },
      })),
    );
    const claims = { repository_id: '123', ref: 'refs/heads/main' };
    const body = { name: `rule-${++this.#count}`, issuer: issuer.url, ca: issuer.caPem, claims, ...rule };
    const added = await this.local.call('POST', '/enxame/v1/logins/rules', body);
    if (added.status >= 300) throw new Error(JSON.stringify(added));
    const { audience, url = '' } = added.body as LoginsDto;
    this.url = url;
    return audience;
  }

  exchange(jobToken: string): Promise<Reply> {
    return this.call(undefined, `POST ${loginPaths.exchange}`, { jobToken });
  }

  /** Like `token`, but from a job's login. */
  async jobToken(issuer: JobIssuer, role: Role, more: object = {}): Promise<string> {
    const claims = { repository_id: String(++this.#count), ref: 'refs/heads/main' };
    const aud = await this.trust(issuer, { role, claims, ...more });
    return (
      JSON.parse((await this.exchange(await issuer.sign({ aud, ...claims }))).text) as { token: string }
    ).token;
  }

  /** `line` is "METHOD /path". */
  open(
    token: string | undefined,
    line: string,
    body?: unknown,
    more: RequestOptions = {},
  ): Promise<IncomingMessage> {
    const [method, path] = line.split(' ');
    const ca = this.local.store.view().cluster?.rootCa.certificatePem;
    // Thousands of requests each have a handshake, and this curve is the cheapest.
    if (this.#tls === undefined || this.#tls.ca !== ca)
      this.#tls = { ca, secureContext: createSecureContext({ ca, ecdhCurve: 'X25519' }) };
    const tls = Object.keys(more).length > 0 ? { ca } : this.#tls;
    const headers = {
      'content-type': 'application/json',
      ...(token && { authorization: `Bearer ${token}` }),
    };
    return new Promise((resolve, reject) => {
      request(this.url, { method, path, headers, ...tls, agent: false, ...more }, resolve)
        .on('error', reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  async call(...call: Parameters<TokenApi['open']>): Promise<Reply> {
    const response = await this.open(...call);
    return { status: response.statusCode ?? 0, text: await text(response) };
  }
}
