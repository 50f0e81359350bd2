import type { ServiceId } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { ownRoutes } from '../labels/own-labels.js';
import { traefikDeclaration } from '../labels/traefik-labels.js';
import { unknownSetup } from '../labels/traefik-setup.js';
import { tableOf, type Labels } from '../testing/test-gateway.js';
import { routed } from '../testing/traefik-cases.js';
import { RouteTable } from './route-table.js';
import type { RoutedService } from './service-facts.js';

const service = (Name: string, Labels: Labels, createdAtMs = 0): RoutedService => ({
  id: Name as ServiceId,
  createdAtMs,
  spec: { Name, Labels, TaskTemplate: {} },
});
const labelsOf = (...parts: Parameters<typeof routed>): Labels => routed(...parts)[parts[0]] as Labels;
const a = 'Host(`a.test`)';

describe('the route table', () => {
  const refusals: [Labels, string][] = [
    [{ 'enxame.http': '' }, 'expected a host name'],
    [{ 'enxame.http': 'true' }, 'expected host names'],
    [{ 'enxame.http': 'a.test:0' }, 'from 1 to 65535'],
    [{ 'enxame.http': 'a.test:1,a.test:2' }, 'two different ports'],
    [{ 'enxame.http': '*/api' }, 'cannot have a path'],
    [{ 'enxame.http.allow': '' }, 'IP addresses or ranges'],
    [{ 'enxame.http.allow': '10.1/8' }, 'is not an IP address'],
    [{ 'enxame.http.allow': '::1,010.0.0.1' }, 'is not an IP address'],
    [{ 'enxame.http.redirect-from': 'a.test/x' }, 'is not a host name'],
    [{ 'enxame.http': 'a.*.test' }, 'is not a host name'],
    [{ 'enxame.http': '/api' }, 'is not a host name'],
    [{ 'enxame.http': 'a.test/x/../y' }, 'must be a plain prefix'],
    [{ 'enxame.http': 'a.test/x?y' }, 'must not contain a query'],
    [{ 'enxame.http.port': '80/tcp' }, 'is not a whole number from 1 to 65535'],
    [{ 'enxame.http.protocol': 'grpc' }, 'is not one of http, h2c, https'],
    [{ 'enxame.http.sticky': 'yes' }, 'is neither true nor false'],
    [{ 'enxame.http.timeout': 'soon' }, 'is not a duration'],
  ];
  it('rejects an invalid value in an enxame.http label, and names the label', () => {
    for (const [labels, reason] of refusals) {
      expect(ownRoutes('web', { Labels: { 'enxame.http': 'a.test', ...labels } })[0]?.error)
        .to.include(`invalid label ${Object.entries(labels)[0]?.join('=')}: `)
        .and.include(reason);
    }
  });

  const errors: [Labels, string][] = [
    [labelsOf('web', 'Hots(`a.test`)'), 'unknown matcher "Hots" (did you mean Host?)'],
    [labelsOf('web', 'Host(a.test)'), 'expected a value in backticks or double quotes at "a.test)"'],
    [labelsOf('web', 'Host(`a.test`) & Path(`/`)'), 'expected && or || at "& Path(`/`)"'],
    [labelsOf('web', '('.repeat(9_000)), 'nested more than 20 levels deep'],
    [labelsOf('web', 'PathRegexp(`(?!x)`)'), 'lookarounds'],
    [labelsOf('web', a, {}, { entrypoints: 'admin' }), 'unknown entry point "admin"'],
    [labelsOf('web', a, {}, { middlewares: 'auth@file' }), 'middleware "auth@file" does not exist'],
    [labelsOf('web', a, { 'm.basicauth.users': 'me:$$apr1$$x$$y' }), 'Write each $ as $$ in a Compose file'],
    [labelsOf('web', a, { 'm.headers.customrequestheaders.X-A': 'a\0b' }), 'control character'],
    [labelsOf('web', a, { 'm.forwardauth.address': 'http://sso' }), 'service sso, which does not exist'],
    [labelsOf('web', a, { 'm.compress': 'true', 'm.addprefix.prefix': '/x' }), 'it has several types'],
    [
      { ...labelsOf('web', a), 'traefik.http.services.b.loadbalancer.server.port': '1' },
      'several Traefik services',
    ],
    [
      { ...labelsOf('web', a), 'traefik.http.services.web.loadbalancer.server.url': 'http://x' },
      'server.url',
    ],
  ];
  it('says why a Traefik router is not served', () => {
    for (const [web, reason] of errors)
      expect(tableOf({ web }).get('web')?.statuses[0]?.error).to.include(reason);
  });

  it("adds a backup's pause to the timeout", () => {
    const cases: [Labels, number | undefined][] = [
      [{}, undefined],
      [{ 'enxame.backup': '@daily' }, 70_000],
      [{ 'enxame.backup': '@daily', 'enxame.backup.command': 'pg_dumpall' }, undefined],
      [{ 'enxame.backup.max-pause': '3s', 'enxame.http.timeout': '2s' }, 5_000],
    ];
    for (const [labels, timeoutMs] of cases) {
      const [route] = tableOf({ web: { 'enxame.http': 'a.test', ...labels } }).get('web')!.routes;
      expect(route!.target?.timeoutMs).to.equal(timeoutMs);
    }
  });

  it('warns of Traefik labels that have no effect', () => {
    const web = {
      ...labelsOf('web', a, { 'm.retry.attempts': '2' }, { 'tls.certresolver': 'le', prioriti: '1' }),
      'traefik.docker.network': 'proxy',
    };
    const table = tableOf({ web, off: { 'traefik.http.routers.off.rule': a } });
    expect(table.get('web')?.statuses[0]?.state).to.equal('open');
    expect(table.factsOf('web')?.warnings.map((warning) => warning.split(' ')[1])).to.deep.equal([
      'traefik.http.middlewares.m.retry.attempts',
      'traefik.http.routers.web.prioriti',
    ]);
    expect(table.factsOf('off')?.warnings).to.deep.equal([
      'the Traefik labels are ignored because the service does not have the label traefik.enable=true',
    ]);
  });

  it('names each TCP and UDP router, also if Traefik needed no traefik.enable', () => {
    const labels = {
      'traefik.tcp.routers.db.rule': 'HostSNI(`*`)',
      'traefik.tcp.services.db.loadbalancer.server.port': '5432',
      'traefik.udp.routers.dns.entrypoints': 'dns',
    };
    const { routes, warnings } = traefikDeclaration('db', labels, {
      ...unknownSetup,
      isExposedByDefault: true,
    });
    expect(routes).to.deep.equal([]);
    expect(warnings.map((warning) => warning.split(',')[0])).to.deep.equal([
      'TCP router "db" is not served',
      'UDP router "dns" is not served',
    ]);
  });

  it("makes no router from a label that lacks the router's name, and closes the others if it may be a guard", () => {
    const statesWith = (option: string) =>
      tableOf({ web: { ...labelsOf('web', a), [`traefik.http.routers.${option}`]: 'x' } })
        .get('web')
        ?.statuses.map(({ name, state }) => `${name} ${state}`);
    expect(statesWith('service')).to.deep.equal(['web@swarm open']);
    expect(statesWith('middlewares')).to.deep.equal(['web@swarm closed']);
  });

  it("takes a middleware from the router's own stack first, and closes the route if the name is ambiguous", () => {
    const inStack = (stack: string, labels: Labels) => ({ ...labels, 'com.docker.stack.namespace': stack });
    const defining = (stack: string) =>
      inStack(stack, labelsOf(stack, `Host(\`${stack}\`)`, { 'm.addprefix.prefix': `/${stack}` }));
    const using = (stack: string) =>
      inStack(stack, labelsOf(`${stack}2`, `Host(\`${stack}2\`)`, {}, { middlewares: 'm' }));
    const table = tableOf({ x: defining('x'), y: defining('y'), y2: using('y'), z2: using('z') });
    expect(table.get('y2')?.routes[0]?.middlewares).to.deep.equal([{ kind: 'add-prefix', prefix: '/y' }]);
    expect(table.get('z2')?.statuses[0]).to.include({
      state: 'closed',
      error: 'middleware "m" is defined differently by the services x and y',
    });
  });

  it('equals a freshly built table after any sequence of changes, and reports every service that changed', () => {
    const variants = [
      undefined,
      {},
      { 'enxame.http': 'a.test' },
      { 'enxame.http': 'a.test,b.test' },
      labelsOf('r', a),
      labelsOf('r', 'Host(`c.test`)', { 'm.addprefix.prefix': '/x' }),
      labelsOf('s', 'Host(`d.test`)', {}, { middlewares: 'm', service: 'r' }),
      labelsOf('t', 'Host(`e.test`)', { 'm.forwardauth.address': 'http://s0' }),
    ];
    const ids = ['s0', 's1', 's2', 's3'];
    const shown = (table: RouteTable) =>
      ids.map((id) => JSON.stringify([table.get(id)?.routes, table.get(id)?.statuses, table.isReached(id)]));
    const property = fc.property(
      fc.array(fc.tuple(fc.nat(3), fc.constantFrom(...variants)), { minLength: 12 }),
      (steps) => {
        const table = new RouteTable({ readsTraefikLabels: true });
        const current = new Map<ServiceId, RoutedService | undefined>();
        for (const [index, labels] of steps) {
          const id = ids[index] as ServiceId;
          const before = shown(table);
          current.set(id, labels && service(id, labels, index));
          table.set(id, current.get(id));
          const changed = [...table.settle()];
          const fresh = new RouteTable({ readsTraefikLabels: true });
          for (const entry of current) fresh.set(...entry);
          fresh.settle();
          const after = shown(table);
          expect([after, table.hasRoutes]).to.deep.equal([shown(fresh), fresh.hasRoutes]);
          expect(changed).to.include.members(ids.filter((_, each) => before[each] !== after[each]));
        }
      },
    );
    fc.assert(property, { seed: 24, numRuns: 25 });
  });

  it('touches only the changed service among many that share a middleware', () => {
    const using = (name: string) => labelsOf(name, `Host(\`${name}.test\`)`, {}, { middlewares: 'm' });
    const many = Array.from({ length: 200 }, (_, index) => [`s${index}`, using(`s${index}`)]);
    const table = tableOf({ lib: labelsOf('lib', a, { 'm.compress': 'true' }), ...Object.fromEntries(many) });
    table.set('more' as ServiceId, service('more', using('more')));
    table.set(
      'lib' as ServiceId,
      service('lib', { ...labelsOf('lib', a, { 'm.compress': 'true' }), team: 'x' }),
    );
    expect([...table.settle()]).to.deep.equal(['more']);
  });
});
