/** Starts the NestJS application and serves it on the manager's private unix socket, where every caller is root. */
import { createApiServer, type Route } from '#libs/docker-api';
import { listenUnix } from '#libs/files';
import type { NestFastifyApplication } from '@nestjs/platform-fastify';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { NestFactory } from '@nestjs/core';
import type { FastifyReply } from 'fastify';
import { createServer } from 'node:http';
import { quorumAlertsPath } from './problems/alerts/quorum-peers.js';
import { AppModule } from './app.module.js';
import type { Duty } from './cluster/leader-duties.js';
import { CoreModule } from './api/core.module.js';
import { ErrorFilter } from './api/edge/error.filter.js';
import type { ApiDependencies } from './api/edge/providers.js';
import { EngineProxy } from './api/engine/engine-proxy.js';
import { rootAccess } from './api/routing/access.js';
import { ApiRouter } from './api/routing/api-router.js';
import { leaderLoopsOf, privatePrefix, routesOf } from './api/routing/declarations.js';
import { DtoPipe } from './api/routing/dto.pipe.js';
import { PermissionGuard } from './api/routing/permission.guard.js';

const pathParameterLengthMax = 1_024;
const socketMode = 0o600;

export interface ApiListener {
  listen(socketPath: string): Promise<void>;
  close(): Promise<void>;
}

/** `routes` are additional private routes, such as the one that issues the agent's certificate. */
export async function createApiListener(deps: ApiDependencies, routes: Route[] = []): Promise<ApiListener> {
  const router = new ApiRouter(routesOf(AppModule));
  const app = await createApplication(deps, router);
  router.serve(app);
  deps.addDuties(leaderLoopsOf(AppModule).map((loop) => app.get<Duty>(loop)));
  const engines = app.get(EngineProxy);

  const api = createApiServer({
    routes,
    log: (error, what) => deps.log('error', 'request failed', { request: what, error }),
    ...(deps.faults === undefined ? {} : { faults: deps.faults }),
    before: async ({ path }) => {
      // Linearizable reads: wait until this store shows every acknowledged write.
      if (!path.startsWith(privatePrefix) && path !== quorumAlertsPath) await deps.leadership.current();
      return false;
    },
    fallback: async (exchange) => (await router.answer(exchange, rootAccess())) || engines.answer(exchange),
  });

  const server = createServer();
  api.attach(server);
  return {
    listen: (socketPath) => listenUnix(server, socketPath, { mode: socketMode }),
    async close() {
      await api.close();
      await app.close();
    },
  };
}

async function createApplication(deps: ApiDependencies, router: ApiRouter): Promise<NestFastifyApplication> {
  const adapter = new FastifyAdapter({ routerOptions: { maxParamLength: pathParameterLengthMax } });
  const root = { module: AppModule, imports: [CoreModule.with(deps, router)] };
  const app = await NestFactory.create<NestFastifyApplication>(root, adapter, {
    logger: false,
    abortOnError: false,
    bodyParser: false,
  });
  const fastify = app.getHttpAdapter().getInstance();
  // Docker's clients send bodies with and without a content type; the body pipe reads them itself.
  fastify.removeAllContentTypeParsers();
  fastify.addContentTypeParser(
    '*',
    (_request: unknown, body: unknown, done: (error: null, body: unknown) => void) => done(null, body),
  );
  // Docker's Go client compares the whole header before it reads an error's message.
  fastify.addHook('onSend', async (_request: unknown, reply: FastifyReply, payload: unknown) => {
    if (String(reply.getHeader('content-type')).startsWith('application/json')) {
      reply.header('content-type', 'application/json');
    }
    return payload;
  });
  app.useGlobalFilters(new ErrorFilter(deps.log));
  app.useGlobalGuards(new PermissionGuard());
  app.useGlobalPipes(new DtoPipe());
  await app.init();
  await fastify.ready();
  return app;
}
