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
import { unescape } from 'node:querystring';
import { authorOf, setAccess, type Access } from './access.js';
import { authorHeader, withAuthor } from '../../timing/authorship.js';
import type { DeclaredRoute } from './declarations.js';
import { requirePermission } from './decorators.js';

type RawHandler = (request: ApiRequest, response: ApiResponse, access: Access) => Promise<void>;

type Observer = (exchange: Exchange, access: Access, route: DeclaredRoute) => void;

export class ApiRouter {
  readonly routes: readonly DeclaredRoute[];
  readonly #table: RouteTable<DeclaredRoute>;
  readonly #observers: Observer[] = [];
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
  observe(observer: Observer): void {
    this.#observers.push(observer);
  }

  /** False if no controller has this route. */
  async answer(exchange: Exchange, access: Access): Promise<boolean> {
    const found = this.#table.find(exchange.request.method ?? 'GET', exchange.path);
    if (found === undefined) return false;
    const { route, params } = found;
    requirePermission(access, route.permission, `${route.method} ${route.path}`);
    const app = this.#app;
    if (app === undefined) throw new EnxameError('unavailable', 'the manager is starting');
    for (const observer of this.#observers) observer(exchange, access, route);
    const author = authorOfRequest(exchange, access, route);
    const request = author === undefined ? undefined : { author, response: exchange.response };
    if (route.isRaw) {
      const controller = app.get<Record<string, RawHandler>>(route.controller);
      await withAuthor(request, () =>
        controller[route.name]?.(requestOf(exchange, params), responseOf(exchange), access),
      );
      return true;
    }
    if (exchange.upgrade) throw new EnxameError('not-found', 'page not found');
    setAccess(exchange.request, access);
    const query = exchange.query.toString();
    exchange.request.url = query === '' ? exchange.path : `${exchange.path}?${query}`;
    withAuthor(request, () =>
      app.getHttpAdapter().getInstance().routing(exchange.request, exchange.response),
    );
    return true;
  }
}

/** A request on a private route has no author unless a header passes one on, because the node's agent sends it. */
function authorOfRequest({ request }: Exchange, access: Access, route: DeclaredRoute): string | undefined {
  const passedOn = access.token === undefined && request.headers[authorHeader];
  if (typeof passedOn === 'string') return unescape(passedOn);
  return route.permission.role === 'local' ? undefined : authorOf(access);
}
