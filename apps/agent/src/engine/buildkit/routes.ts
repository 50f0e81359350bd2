/** `POST /grpc` and `POST /session`: the two connections of a client that builds with BuildKit's protocol. */
import { exchangeOf, type ApiRequest, type Route } from '#libs/docker-api';
import { invalidArgument } from '#libs/model';
import type { Duplex } from 'node:stream';
import type { BuildkitAnswer } from '../build/build-routes.js';
import type { BuildDependencies } from '../build/dependencies.js';
import { createBuilderServices } from './builder-services.js';
import { ClientBuilds } from './client-builds.js';
import { ClientSessions } from './client-sessions.js';
import { ContextUploads } from './context-uploads.js';
import { answerBuild } from './engine-build.js';

const protocol = 'h2c';
const acceptHead = `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`;

export interface BuildkitRoutes {
  routes: Route[];
  /** `POST /build?version=2`: a build without buildx. */
  build: BuildkitAnswer;
  /** Ends every connection. */
  close(): void;
}

export function buildkitRoutes(deps: BuildDependencies): BuildkitRoutes {
  const sessions = new ClientSessions();
  const builds = new ClientBuilds(deps, sessions);
  const uploads = new ContextUploads();
  const services = createBuilderServices(builds, sessions, deps);
  return {
    build: (request, response, signal) => answerBuild(builds, { request, response, signal, uploads }),
    routes: [
      {
        method: 'POST',
        path: '/grpc',
        async handler(request) {
          requireUpgrade(request);
          services.serve(connectionOf(request));
        },
      },
      {
        method: 'POST',
        path: '/session',
        async handler(request) {
          requireUpgrade(request);
          sessions.check(request);
          sessions.accept(request, connectionOf(request));
        },
      },
    ],
    close() {
      sessions.close();
      services.close();
    },
  };
}

function requireUpgrade({ headers }: ApiRequest): void {
  const { upgrade = '' } = headers;
  if (upgrade === '') throw invalidArgument('no upgrade proto in request');
  if (upgrade !== protocol) throw invalidArgument(`protocol ${upgrade} not supported`);
}

function connectionOf(request: ApiRequest): Duplex {
  const connection = exchangeOf(request).takeConnection();
  connection.write(acceptHead);
  return connection;
}
