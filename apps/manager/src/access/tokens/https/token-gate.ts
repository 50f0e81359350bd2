/**
 * Every request on the HTTPS port passes through here. A request that no route explicitly permits needs the admin role.
 */
import { StackDeployWatch, type Exchange } from '#libs/docker-api';
import { EnxameError, stackLabel, type ClusterStore, type ClusterView } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { ApiRouter } from '../../../api/routing/api-router.js';
import { privatePrefix, publicPrefix } from '../../../api/routing/declarations.js';
import { forbidden, hasRole, inScope, type Access } from '../../../api/routing/index.js';
import { AuditLog, recordedHeader } from '../audit/audit-log.js';
import { accessOfToken } from '../policy/token-policy.js';
import type { Token } from '../token-table.js';
import { Authenticator } from './authenticator.js';
import { NodeRoutes } from './node-routes.js';
import { storeToken } from '../../../api/edge/providers.js';
import { type IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { type TLSSocket } from 'node:tls';
import { managerName } from '../../logins/login-tables.js';

@Injectable()
export class TokenGate {
  readonly #interceptors: ((exchange: Exchange) => Promise<boolean>)[] = [];
  readonly #stackDeploys = new StackDeployWatch((report) => this.node.reportStackDeploy(report));

  constructor(
    @Inject(Authenticator) private readonly authenticator: Authenticator,
    @Inject(AuditLog) private readonly audit: AuditLog,
    @Inject(ApiRouter) private readonly router: ApiRouter,
    @Inject(NodeRoutes) private readonly node: NodeRoutes,
    @Inject(storeToken) private readonly store: ClusterStore,
  ) {}

  /** An interceptor sees each request before the API, and returns true if it has answered. */
  intercept(interceptor: (exchange: Exchange) => Promise<boolean>): void {
    this.#interceptors.push(interceptor);
  }

  async answer(exchange: Exchange): Promise<void> {
    for (const intercept of this.#interceptors) if (await intercept(exchange)) return;
    await this.answerApi(exchange);
  }

  /** Authenticates the request, and registers it with the audit log. */
  async authenticate(exchange: Exchange): Promise<{ token: Readonly<Token>; access: Access }> {
    const { request } = exchange;
    const address = clientAddressOf(this.store.view(), request);
    const token = await this.authenticator.authenticate(exchange, address);
    const access = accessOfToken(token, () => this.store.view());
    // The request may be passed on to other nodes, which have no use for the token.
    delete request.headers.authorization;
    request.headers[recordedHeader] = '1';
    this.audit.follow(exchange, access, address);
    return { token, access };
  }

  async answerApi(exchange: Exchange): Promise<void> {
    const { access } = await this.authenticate(exchange);
    await this.#stackDeploys.observe(
      exchange,
      (stack) =>
        hasRole(access, 'deployer') && inScope(access, { Name: '', Labels: { [stackLabel]: stack } }),
    );
    // If the client has already disconnected, its change would be made without an audit entry.
    if (exchange.signal.aborted) return;
    await (access.role === 'admin'
      ? this.#answerAdmin(exchange, access)
      : this.#answerOthers(exchange, access));
  }

  /**
   * An admin gets the same API as on the node's own socket, including the private routes and the node's local networks
   * in `/networks`.
   */
  async #answerAdmin(exchange: Exchange, access: Access): Promise<void> {
    const isOfNode = exchange.path.startsWith('/networks') || exchange.path.startsWith(privatePrefix);
    if (isOfNode || !(await this.router.answer(exchange, access))) await this.node.passToAgent(exchange);
  }

  async #answerOthers(exchange: Exchange, access: Access): Promise<void> {
    if (await this.node.answer(exchange, access)) return;
    if (!exchange.path.startsWith(privatePrefix) && (await this.router.answer(exchange, access))) return;
    if (exchange.path.startsWith(publicPrefix)) throw new EnxameError('not-found', 'page not found');
    const hint = needsBuildkit(exchange) ? '. Build with DOCKER_BUILDKIT=0' : '';
    throw forbidden(
      access,
      `may not call ${exchange.request.method} ${exchange.path}: this request needs the admin role${hint}`,
    );
  }
}

/**
 * True for BuildKit's routes and for a pull of its image. When `/grpc` is refused, buildx tries to run BuildKit in a
 * container, and the user sees only the error of that pull.
 */
function needsBuildkit({ path, query }: Exchange): boolean {
  return path === '/grpc' || path === '/session' || (query.get('fromImage') ?? '').endsWith('moby/buildkit');
}

/** Returns the client's address. For a request through a gateway, that is the last entry of `X-Forwarded-For`. */
function clientAddressOf(view: ClusterView, { socket, headers }: IncomingMessage): string {
  const peer = (socket.remoteAddress ?? '').replace(/^::ffff:/, '');
  const isGateway =
    (socket as TLSSocket).servername === managerName &&
    [...view.nodes.all()].some(({ status }) => status.address === peer);
  const client = String(headers['x-forwarded-for']).split(',').at(-1)!.trim();
  return isGateway && isIP(client) ? client : peer;
}
