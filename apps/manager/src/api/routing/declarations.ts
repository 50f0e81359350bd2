/** Reads the routes and leader loops of a module and its imports from their decorators, without starting anything. */
import type { Route } from '#libs/docker-api';
import { RequestMethod, type Type } from '@nestjs/common';
import {
  HTTP_CODE_METADATA,
  METHOD_METADATA,
  PATH_METADATA,
  ROUTE_ARGS_METADATA,
} from '@nestjs/common/constants.js';
import { RouteParamtypes } from '@nestjs/common/enums/route-paramtypes.enum.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import {
  operationKey,
  permissionKey,
  rawKey,
  type RouteOperation,
  type RoutePermission,
} from './decorators.js';
import { fieldsOf } from './field.js';

export const publicPrefix = '/enxame/v1/';
export const privatePrefix = '/_enxame/';

export interface DeclaredRoute extends Pick<Route, 'method' | 'path'> {
  controller: Type;
  /** The controller's method. */
  name: string;
  permission: RoutePermission;
  isRaw: boolean;
  status: number;
  operation: RouteOperation | undefined;
  body: Type | undefined;
  query: Type | undefined;
}

/** Throws if a route lacks a permission, or if a public route lacks a description. */
export function routesOf(module: Type): DeclaredRoute[] {
  return membersOf(module, 'controllers').flatMap((controller) =>
    Object.getOwnPropertyNames(controller.prototype).flatMap((name) => routeOf(controller, name) ?? []),
  );
}

export function leaderLoopsOf(module: Type): Type[] {
  return membersOf(module, 'providers').filter((provider) => provider.prototype instanceof LeaderLoop);
}

function membersOf(module: Type, kind: 'controllers' | 'providers'): Type[] {
  const read = (key: string): Type[] => (Reflect.getMetadata(key, module) as Type[] | undefined) ?? [];
  return [...new Set([...read(kind), ...read('imports').flatMap((imported) => membersOf(imported, kind))])];
}

function routeOf(controller: Type, name: string): DeclaredRoute | undefined {
  const handler: unknown = Object.getOwnPropertyDescriptor(controller.prototype, name)?.value;
  if (typeof handler !== 'function' || !Reflect.hasMetadata(METHOD_METADATA, handler)) return undefined;
  const read = <T>(key: string): T | undefined => Reflect.getMetadata(key, handler) as T | undefined;
  const method = RequestMethod[read<RequestMethod>(METHOD_METADATA) ?? RequestMethod.GET] as Route['method'];
  const segments = `${Reflect.getMetadata(PATH_METADATA, controller)}/${read<string>(PATH_METADATA)}`.split(
    '/',
  );
  const path = `/${segments.filter((segment) => segment !== '').join('/')}`;
  const mistake = (text: string): Error =>
    new Error(`internal error: ${method} ${path} (${controller.name}.${name}) ${text}`);

  const permission = read<RoutePermission>(permissionKey);
  if (permission === undefined) throw mistake('has no @Permission()');
  if (path.startsWith(privatePrefix) !== (permission.role === 'local'))
    throw mistake(`must have @Permission('local') if, and only if, it is under ${privatePrefix}`);
  const operation = read<RouteOperation>(operationKey);
  const body = operation?.body ?? parameterType(controller, name, RouteParamtypes.BODY);
  const query = operation?.query ?? parameterType(controller, name, RouteParamtypes.QUERY);
  if (path.startsWith(publicPrefix)) {
    if (operation === undefined) throw mistake('has no @Operation()');
    if ([body, query].some((Dto) => Dto !== undefined && fieldsOf(Dto).length === 0))
      throw mistake('has a @Body() or @Query() whose type is not a class with @Field() properties');
  }
  const status = read<number>(HTTP_CODE_METADATA) ?? (method === 'POST' ? 201 : 200);
  const isRaw = read<boolean>(rawKey) === true;
  return { method, path, controller, name, permission, isRaw, status, operation, body, query };
}

function parameterType(controller: Type, name: string, kind: RouteParamtypes): Type | undefined {
  const parameters = Reflect.getMetadata(ROUTE_ARGS_METADATA, controller, name) as
    | Record<string, { index: number }>
    | undefined;
  const found = Object.entries(parameters ?? {}).find(([key]) => key.startsWith(`${kind}:`));
  const types = Reflect.getMetadata('design:paramtypes', controller.prototype, name) as Type[];
  return found && types[found[1].index];
}
