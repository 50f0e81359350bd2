/**
 * Checks the permission of the handler that Fastify chose. The router has already checked the route that it found, but
 * the two match paths separately (Fastify decodes `%2e` first, for example), and a difference must not grant anything.
 */
import { EnxameError } from '#libs/model';
import type { CanActivate, ExecutionContext } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { accessOf } from './access.js';
import { permissionKey, rawKey, requirePermission, type RoutePermission } from './decorators.js';

export class PermissionGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const handler = context.getHandler();
    if (Reflect.hasMetadata(rawKey, handler)) throw new EnxameError('not-found', 'page not found');
    const request = context.switchToHttp().getRequest<FastifyRequest>();
    const permission = Reflect.getMetadata(permissionKey, handler) as RoutePermission;
    requirePermission(accessOf(request.raw), permission, `${request.method} ${request.routeOptions.url}`);
    return true;
  }
}
