/** Every request for a controller passes through here, from any listener, and has its permission checked. */
import {
  createRouteTable,
  requestOf,
  responseOf,
  type ApiRequest,
  type ApiResponse,
  type Exchange,
  type RouteTable,
} from '#libs/docker-api';
import { EnxameError } from '#libs/model';
import type { NestFastifyApplication } from '@nestjs/platform-fastify';
import { setAccess, type Access } from './access.js';
import type { DeclaredRoute } from './declarations.js';
import { requirePermission } from './decorators.js';

type RawHandler = (request: ApiRequest, response: ApiResponse, access: Access) => Promise<void>;

export class ApiRouter {
  readonly routes: readonly DeclaredRoute[];
  readonly #table: RouteTable<DeclaredRoute>;
  readonly #observers: ((exchange: Exchange, access: Access) => void)[] = [];
  #app: NestFastifyApplication | undefined;

  constructor(routes: readonly DeclaredRoute[]) {
    this.routes = routes;
    this.#table = createRouteTable(routes);
  }

  /** Call once the application is ready. */
  serve(app: NestFastifyApplication): void {
    this.#app = app;
  }

  /** Calls back for every permitted request, before its handler runs. */
  observe(observer: (exchange: Exchange, access: Access) => void): void {
    this.#observers.push(observer);
  }

  /** False if no controller has this route. */
  async answer(exchange: Exchange, access: Access): Promise<boolean> {
    const found = this.#table.find(exchange.request.method ?? 'GET', exchange.path);
    if (found === undefined) return false;
    const { route, params } = found;
    requirePermission(access, route.permission, `${route.method} ${route.path}`);
    if (this.#app === undefined) throw new EnxameError('unavailable', 'the manager is starting');
    for (const observer of this.#observers) observer(exchange, access);
    if (route.isRaw) {
      const controller = this.#app.get<Record<string, RawHandler>>(route.controller);
      await controller[route.name]?.(requestOf(exchange, params), responseOf(exchange), access);
      return true;
    }
    if (exchange.upgrade) throw new EnxameError('not-found', 'page not found');
    setAccess(exchange.request, access);
    const query = exchange.query.toString();
    exchange.request.url = query === '' ? exchange.path : `${exchange.path}?${query}`;
    this.#app.getHttpAdapter().getInstance().routing(exchange.request, exchange.response);
    return true;
  }
}
