/** Every route with every role, over the real HTTPS port. */
import { expect } from 'chai';
import { routesOf } from '../../api/routing/declarations.js';
import { roles } from '../../api/routing/index.js';
import { AppModule } from '../../app.module.js';
import { nodeRoutes } from './https/node-routes.js';
import { TokenApi } from './testing/token-api.js';
import { JobIssuer } from '../logins/testing/job-issuer.js';

/** The permissions that docs/operate/api.md promises, written independently of the decorators. */
const promised = {
  viewer:
    'GET /services,GET /services/:id,GET /tasks,GET /tasks/:id,GET /nodes,GET /nodes/:id,GET /networks,GET /networks/:id,' +
    'GET /secrets,GET /secrets/:id,GET /configs,GET /configs/:id,GET /swarm,GET /events,GET /info,GET /containers/json,' +
    'GET /containers/:id/json,GET /enxame/v1/changes,GET /enxame/v1/services,GET /enxame/v1/whoami',
  operator:
    'GET /enxame/v1/logs/:name,GET /services/:id/logs,GET /tasks/:id/logs,GET /containers/:id/logs,POST /services/:id/update,' +
    'POST /enxame/v1/stacks/:stack/undo',
  deployer:
    'POST /services/create,DELETE /services/:id,POST /networks/create,DELETE /networks/:id,POST /secrets/create,' +
    'POST /secrets/:id/update,DELETE /secrets/:id,POST /configs/create,POST /configs/:id/update,DELETE /configs/:id,' +
    'POST /enxame/v1/services/:id/exec,POST /enxame/v1/services/:id/run,POST /enxame/v1/services/:id/forward,' +
    'POST /enxame/v1/stacks/:stack/deployments,' +
    'POST /build,POST /containers/:id/exec,POST /exec/:id/start,POST /containers/:id/attach',
  admin:
    'POST /nodes/:id/update,DELETE /nodes/:id,GET /swarm/unlockkey,POST /swarm/unlock,POST /swarm/update,' +
    'POST /enxame/v1/alerts/destinations,DELETE /enxame/v1/alerts/destinations/:name,GET /enxame/v1/events/hours/:hour,' +
    'GET /enxame/v1/tokens,POST /enxame/v1/tokens,DELETE /enxame/v1/tokens/:name,GET /enxame/v1/audit',
};

/** Agent routes that no table lists, and one route that does not exist. */
const unlisted = (
  'POST /containers/create,POST /containers/x/start,POST /containers/x/update,PUT /containers/x/archive,' +
  'GET /containers/x/archive,GET /containers/x/top,GET /containers/x/attach/ws,GET /containers/x/y/json,POST /commit,' +
  'POST /images/load,POST /images/create,POST /images/x/tag,GET /images/x/get,POST /volumes/create,POST /plugins/pull,' +
  'POST /networks/x/connect,POST /networks/prune,POST /swarm/leave,POST /grpc,POST /session,GET /no/such/route'
).split(',');

describe('roles', function () {
  this.timeout(120_000);
  // The manager's private health routes are reached through the agent.
  const ofManager = routesOf(AppModule).filter(
    (route) => !nodeRoutes.some(({ path }) => path === route.path),
  );
  const routes = [...ofManager, ...nodeRoutes];
  let api: TokenApi;
  const issuer = new JobIssuer();
  before(async () => void ([api] = await Promise.all([new TokenApi().start(), issuer.start()])));
  after(() => api.close().then(() => issuer.close()));

  /** Does not read the body: some routes stream. */
  async function statusOf(token: string | undefined, line: string): Promise<number | undefined> {
    const response = await api.open(token, line.replace(/:\w+\+?/g, 'missing'));
    response.destroy();
    return response.statusCode;
  }

  it('required by the routes match the expected list', () => {
    const declared = new Map(
      routes.map(({ method, path, permission }) => [`${method} ${path}`, permission.role]),
    );
    for (const role of roles)
      for (const line of promised[role].split(',')) expect(declared.get(line), line).to.equal(role);
  });

  it('let nobody in without a token', async () => {
    await api.token('viewer');
    for (const line of [...routes.map(({ method, path }) => `${method} ${path}`), ...unlisted, 'OPTIONS /'])
      expect(await statusOf(undefined, line), line).to.equal(401);
    expect(api.atAgent).to.deep.equal([]);
  });

  for (const [role, isJob] of roles.flatMap(
    (each) =>
      [
        [each, false],
        [each, true],
      ] as const,
  )) {
    for (const stacks of role === 'admin' ? [undefined] : [undefined, ['shop']]) {
      it(`let ${role}s${stacks ? ' of one stack' : ''}${isJob ? ', logged in as jobs,' : ''} call their routes and no others`, async () => {
        const scope = { stacks, previewsOf: stacks };
        const token = await (isJob ? api.jobToken(issuer, role, scope) : api.token(role, scope));
        for (const { method, path, permission } of routes) {
          // An admin's request for a private route is passed to the agent, so the manager does not refuse it.
          const needed = roles.indexOf(permission.role === 'local' ? 'admin' : permission.role);
          const isAllowed = roles.indexOf(role) >= needed && (stacks === undefined || permission.scoped);
          const line = `${method} ${path
            .replace(':name+', 'shop_web')
            .replace('/stacks/:stack/', '/stacks/shop/')
            .replace('/previews/:project/', '/previews/shop/')
            .replace(/\/v1\/volumes\/:name\b/, '/v1/volumes/shop_data')}`;
          const status = await statusOf(token, line);
          expect(status === 403, `${line}: ${status}`).to.equal(!isAllowed);
          expect(status, line).to.not.equal(401);
        }
        api.atAgent.length = 0;
        for (const line of unlisted)
          expect(await statusOf(token, line), line).to.equal(role === 'admin' ? 200 : 403);
        const passedOn = unlisted.map((line) => line.replace(' ', ' /v1.50'));
        expect(api.atAgent.map((line) => line.replace(/v1\.\d+/, 'v1.50'))).to.deep.equal(
          role === 'admin' ? passedOn : [],
        );
      });
    }
  }

  it('hold for other spellings of a path', async () => {
    const token = await api.token('deployer');
    api.atAgent.length = 0;
    for (const path of [
      '/v1.41/swarm/unlockkey',
      '/swarm/%75nlockkey',
      '/swarm//unlockkey',
      '/swarm/unlockkey/',
      '/services/../swarm/unlockkey',
      '/v1.41/v1.41/swarm/unlockkey',
      '/enxame/v1/%74okens',
      '/v1.41/_enxame/backup',
      '/%5fenxame/backup',
    ])
      expect(await statusOf(token, `GET ${path}`), path).to.be.oneOf([403, 404]);
    expect(api.atAgent).to.deep.equal([]);
  });
});
