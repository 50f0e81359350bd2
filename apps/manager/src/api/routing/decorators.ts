/** Route decorators that complement NestJS's `@Get()`, `@Post()`, `@Body()` and `@Query()`. */
import { SetMetadata, type Type } from '@nestjs/common';
import { forbidden, describeStacks, hasRole, type Access, type Role } from './access.js';

export const permissionKey = 'enxame:permission';
export const operationKey = 'enxame:operation';
export const rawKey = 'enxame:raw';

export interface RoutePermission {
  /** The lowest role that may call the route. `local`: no token, only the manager's private socket. */
  role: Role | 'local';
  /**
   * Tokens limited to stacks may call the route, because it filters by the caller's stacks or shows nothing that belongs
   * to a stack. Otherwise they get 403.
   */
  scoped: boolean;
}

/** Required on every route: the manager does not start if one has none. */
export function Permission(role: RoutePermission['role'], { scoped = false } = {}): MethodDecorator {
  return SetMetadata(permissionKey, { role, scoped } satisfies RoutePermission);
}

export function requirePermission(access: Access, { role, scoped }: RoutePermission, route: string): void {
  if (access.token === undefined) return;
  if (role === 'local')
    throw forbidden(access, `may not call ${route}: this route is only for the node's internal use`);
  if (!hasRole(access, role))
    throw forbidden(access, `may not call ${route}: this request needs the ${role} role`);
  if (access.stacks !== undefined && !scoped)
    throw forbidden(access, `is limited to ${describeStacks(access)}, and ${route} covers the whole cluster`);
}

export interface RouteOperation {
  summary: string;
  /** A class with `@Field()` properties, or `object` for free-form JSON. Absent: the response has no body. */
  response?: Type | 'object';
  /** The response is a stream with one JSON document of type `response` per line. */
  stream?: boolean;
  /** Only for `@Raw()` routes; for others it is the type of the `@Query()` parameter. */
  query?: Type;
  /** Only for `@Raw()` routes; for others it is the type of the `@Body()` parameter. */
  body?: Type;
}

/** Describes a route under `/enxame/v1/` for the OpenAPI document. The method's name is the operation's id. */
export function Operation(operation: RouteOperation): MethodDecorator {
  return SetMetadata(operationKey, operation);
}

/**
 * The method is called with `(request: ApiRequest, response: ApiResponse, access: Access)` and sends the response itself.
 * For streams, proxied requests and routes that depend on the client's API version.
 */
export function Raw(): MethodDecorator {
  return SetMetadata(rawKey, true);
}
