import { attempt, RouteTable, traefikSetup, type TraefikConfig } from '#libs/gateway';
import type { ContainerSpec, ServiceId, ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { stringify as toToml } from 'smol-toml';
import { stringify as toYaml } from 'yaml';
import { editedConfig, importedConfig, leftBehind } from './kept-config.js';
import { bypassedRouters } from './lost-guards.js';
import { moveReport } from './move-report.js';
import { optionsOfFile, optionsOfFlags } from './option-formats.js';
import { findTraefik, readSources } from './traefik-sources.js';
import { exposureRisks, exposureWarnings } from './exposure.js';

type Texts = Record<string, string>;

const user = 'me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=';
const ports = ['--entrypoints.plain.address=:80', '--entrypoints.tls.address=:443'];
const labelsOf = (options: Texts): Texts => ({
  'traefik.enable': 'true',
  ...Object.fromEntries(Object.entries(options).map(([name, value]) => [`traefik.http.${name}`, value])),
});
const site = (more: Texts = {}) => labelsOf({ 'routers.r.rule': 'Host(`a.test`)', ...more });
const traefik = (container: Partial<ContainerSpec>, more: Partial<ServiceSpec> = {}): ServiceSpec => ({
  Name: 'edge_traefik',
  TaskTemplate: { ContainerSpec: { Image: 'traefik:v3.7', ...container } },
  ...more,
});
const serviceOf = (spec: ServiceSpec) => ({ id: spec.Name as ServiceId, createdAtMs: 0, spec });
const unknown: TraefikConfig = { options: {} };

function read(spec: ServiceSpec | undefined, mounted: Texts = {}, given: Texts = {}, before = unknown) {
  const files = (all: Texts) => Object.entries(all).map(([name, text]) => ({ name, text }));
  const sources = readSources(spec, { mounted: files(mounted), given: files(given) });
  const config = importedConfig(before, spec, sources);
  return {
    ...config,
    sources,
    warnings: [...sources.unread.map(({ message }) => message), ...leftBehind(config, sources)].join('\n'),
  };
}

/** The schemes and middlewares of each route, or its state and error. */
function served(config: TraefikConfig, Labels: Texts): string {
  const table = new RouteTable({ readsTraefikLabels: true, traefik: traefikSetup(config) });
  for (const spec of [{ Name: 'web', Labels }, { Name: 'edge_sso' }])
    table.set(spec.Name as ServiceId, serviceOf({ ...spec, TaskTemplate: {} }));
  table.settle();
  const { statuses = [], routes = [] } = table.get('web') ?? {};
  const kindsOf = (name: string) =>
    routes.find((each) => each.name === name)?.middlewares.map(({ kind }) => kind);
  return statuses
    .map(({ name, state, error, schemes }) =>
      error ? `${state}: ${error}` : [schemes, kindsOf(name)].flat().join(' '),
    )
    .join('; ');
}

describe('moving from Traefik', () => {
  it('reads the same entry points from flags, a script, variables, YAML and TOML', () => {
    const Args = [
      ...ports,
      '--entryPoints.tls.http.tls',
      '--entryPoints.plain.http.redirections.entryPoint.to',
      'tls',
    ];
    const Env = [
      'plain_ADDRESS=:80',
      'TLS_ADDRESS=:443',
      'TLS_HTTP_TLS_CERTRESOLVER=le',
      'PLAIN_HTTP_REDIRECTIONS_ENTRYPOINT_TO=tls',
    ];
    const file = {
      entryPoints: {
        plain: { address: ':80', http: { redirections: { entryPoint: { to: 'tls' } } } },
        tls: { address: ':443', http: { tls: {} } },
      },
    };
    const configs = [
      read(traefik({ Args })),
      read(traefik({ Command: ['sh', '-c', `exec traefik \\\n '${Args.join("' '")}' --api`] })),
      read(traefik({ Env: Env.map((each) => `TRAEFIK_ENTRYPOINTS_${each}`) })),
      read(traefik({ Args: ['--entrypoints.tls.address=:1'] }), { '/etc/traefik/traefik.yml': toYaml(file) }),
      read(traefik({ Args: ['--configFile=/static'] }), { '/static': toToml(file) }),
      read(undefined, {}, { 'traefik.toml': `\uFEFF${toToml(file).replaceAll('\n', '\r\n')}` }),
    ];
    for (const config of configs)
      expect([served(config, site()), config.warnings]).to.deep.equal(['http https redirect-scheme', '']);
  });

  const dynamic = toYaml({
    http: {
      middlewares: {
        office: { ipAllowList: { sourceRange: ['10.0.0.0/8', '::1'] } },
        login: { basicAuth: { usersFile: '{{ env `USERS` }}' } },
        sso: { forwardAuth: { address: 'http://sso:9091' } },
        all: { chain: { middlewares: ['login', 'sso@file', 'gzip@docker'] } },
      },
    },
    tls: { options: { modern: { minVersion: 'VersionTLS12' }, staff: { clientAuth: { caFiles: ['/ca'] } } } },
  });
  const withFlags = (...flags: string[]) =>
    read(
      traefik(
        {
          Args: [...ports, '--providers.file.directory=/conf/', ...flags],
          Env: ['USERS=/run/secrets/users'],
        },
        {
          Labels: {
            ...labelsOf({ 'middlewares.gzip.compress': 'true' }),
            'com.docker.stack.namespace': 'edge',
          },
        },
      ),
      { '/conf/dynamic.yml': dynamic, '/run/secrets/users': `# staff\r\n${user}\r\n` },
    );
  const tls = '--entrypoints.tls.http.tls=true';
  const office = '--entrypoints.tls.http.middlewares=office@file';
  const constraints = '--providers.docker.constraints=Label(`zone`, `public`)';
  const cases: [string, string[], Texts, RegExp][] = [
    ['keeps a plain router plain', [], site(), /^http$/],
    ['uses only the default entry points', [tls, '--entrypoints.tls.asDefault'], site(), /^https$/],
    ["applies an entry point's middlewares only there", [tls, office], site(), /^https allow-list; http$/],
    [
      "does not let a service replace an entry point's middleware",
      [office],
      site({ 'routers.r.entrypoints': 'websecure', 'middlewares.office@file.compress': 'true' }),
      /^https allow-list$/,
    ],
    [
      'closes the routes of an entry point with a missing middleware',
      ['--entrypoints.plain.http.middlewares=waf@file'],
      site(),
      /^closed: .*waf@file/,
    ],
    [
      'expands a chain from a file',
      [],
      site({ 'routers.r.middlewares': 'all@file' }),
      /^http basic-auth forward-auth compress$/,
    ],
    ['serves harmless TLS options', [], site({ 'routers.r.tls.options': 'modern@file' }), /^https$/],
    [
      'closes a router that checks clients',
      [],
      site({ 'routers.r.tls.options': 'staff@file' }),
      /^closed: .*client cert/,
    ],
    [
      'closes an entry point that checks clients',
      ['--entrypoints.tls.http.tls.options=staff@file'],
      site(),
      /^closed: .*client cert/,
    ],
    [
      'keeps a private entry point private',
      ['--entrypoints.websecure.address=10.0.0.1:443'],
      site({ 'routers.r.entrypoints': 'websecure' }),
      /^refused: .*10.0.0.1:443/,
    ],
    [
      'needs no traefik.enable if Traefik did not',
      ['--providers.swarm'],
      { ...site(), 'traefik.enable': '' },
      /^http$/,
    ],
    [
      'needs traefik.enable if Traefik did',
      ['--providers.docker.exposedbydefault=false'],
      { ...site(), 'traefik.enable': '' },
      /^$/,
    ],
    ['serves a service that meets the constraints', [constraints], { ...site(), zone: 'public' }, /^http$/],
    ['leaves out a service that does not', [constraints], site(), /^refused: .*constraints/],
    [
      'closes routes under constraints that it cannot read',
      [constraints.replace('Label', 'LabelRegex')],
      site(),
      /^closed: .*constraints/,
    ],
  ];
  for (const [name, flags, labels, expected] of cases)
    it(name, () => void expect(served(withFlags(...flags), labels)).to.match(expected));

  it('identifies entry points by their published ports', () => {
    const Args = ['--entrypoints.public.address=:8443', '--entrypoints.inner.address=:443'];
    const Ports = [
      { TargetPort: 8443, PublishedPort: 443 },
      { TargetPort: 443, PublishedPort: 444 },
    ];
    const config = read(traefik({ Args }, { EndpointSpec: { Ports } }));
    expect(served(config, site({ 'routers.r.entrypoints': 'public' }))).to.equal('https');
    expect(served(config, site({ 'routers.r.entrypoints': 'inner' }))).to.match(/^refused: .*:444/);
  });

  it("finds a forward auth server by its alias on Traefik's network", () => {
    const edge = traefik({ Args: ports });
    const config = read({ ...edge, TaskTemplate: { ...edge.TaskTemplate, Networks: [{ Target: 'auth' }] } });
    const Labels = site({
      'routers.r.middlewares': 'm',
      'middlewares.m.forwardauth.address': 'http://login',
    });
    const table = new RouteTable({ readsTraefikLabels: true, traefik: traefikSetup(config) });
    for (const spec of [
      { Name: 'web', Labels, TaskTemplate: {} },
      { Name: 'sso', TaskTemplate: { Networks: [{ Target: 'auth', Aliases: ['login'] }] } },
    ])
      table.set(spec.Name as ServiceId, serviceOf(spec));
    table.settle();
    expect(table.get('web')?.routes[0]?.middlewares[0]).to.include({ serviceId: 'sso' });
  });

  it('does not serve an entry point on port 80 that Traefik left unpublished', () => {
    const Args = ['--entrypoints.inner.address=:80', '--entrypoints.public.address=:8000'];
    const config = read(
      traefik({ Args }, { EndpointSpec: { Ports: [{ TargetPort: 8000, PublishedPort: 80 }] } }),
    );
    expect(served(config, site({ 'routers.r.entrypoints': 'inner' }))).to.match(/^refused: /);
    expect(served(config, site({ 'routers.r.entrypoints': 'public' }))).to.equal('http');
  });

  it('moves an entry point to port 80 by its name only if the stored options rely on that, and says so', () => {
    const options = { 'entryPoints.web.address': ':8080', 'entryPoints.http.address': ':8081' };
    expect(served(editedConfig(unknown, Object.entries(options), []), site())).to.match(/^refused: /);
    const stored = editedConfig({ options }, [['core.defaultRuleSyntax', 'v2']], []);
    expect(served(stored, site())).to.equal('http');
    expect(moveReport([], stored).warnings.join()).to.include(':8081, but is served on port 80');
  });

  it('reports where the gateway would expose more than Traefik did', () => {
    const EndpointSpec = { Ports: [{ TargetPort: 443, PublishedPort: 443, PublishMode: 'host' as const }] };
    const spec = traefik({ Args: ports }, { EndpointSpec });
    const risks = (other: ServiceSpec, config: TraefikConfig = read(spec)) =>
      exposureRisks([spec, other], config)
        .map(({ message }) => message)
        .join();
    const on = (names: string) => ({
      Name: 'web',
      Labels: site({ 'routers.r.entrypoints': names }),
      TaskTemplate: {},
    });
    expect(risks({ ...spec, Name: 'second' })).to.include('service second also runs Traefik');
    expect(risks(on('websecure'))).to.include('has no entry point "websecure"');
    expect(risks(on('websecure'), { ...read(spec), options: {} })).to.equal('');
    for (const harmless of [traefik({}, { Name: 'inner' }), on('TLS,web'), on('office')])
      expect(risks(harmless)).to.equal('');
    const TaskTemplate = { Placement: { Constraints: ['node.labels.zone==office'] } };
    expect(exposureWarnings({ ...spec, TaskTemplate }).join()).to.include('enxame.gateway=true');
    expect(exposureWarnings(traefik({})).join()).to.include('tunnel');
    expect(exposureWarnings(spec)).to.deep.equal([]);
  });

  it("reports the routers as they are without Traefik's service, and keeps its catch-all redirect", () => {
    const Labels = labelsOf({
      'routers.all.rule': 'hostregexp(`{host:.+}`)',
      'routers.all.entrypoints': 'plain',
      'routers.all.middlewares': 'up@docker',
      'middlewares.up.redirectscheme.scheme': 'https',
      'routers.ui.rule': 'Host(`ui.test`)',
      'routers.ui.service': 'api@internal',
    });
    const spec = traefik(
      { Args: [...ports, tls, '--providers.swarm.defaultRule=Host(`{{ normalize .Name }}.test`)'] },
      { Labels },
    );
    const others: ServiceSpec[] = [
      { Name: 'my_app', Labels: labelsOf({}), TaskTemplate: {} },
      { Name: 'urgent', Labels: site({ 'routers.r.priority': '99' }), TaskTemplate: {} },
      { Name: 'misplaced', TaskTemplate: { ContainerSpec: { Image: 'demo', Labels: site() } } },
    ];
    const { routers, warnings } = moveReport([spec, ...others].map(serviceOf), read(spec));
    expect(routers.map(({ rule, schemes, error }) => [rule, error ?? schemes.join()])).to.deep.equal([
      ['hostregexp(`{host:.+}`)', ''],
      ['Host(`ui.test`)', "it is defined in the labels of Traefik's own service"],
      ['Host(`my-app.test`)', 'https'],
      ['Host(`a.test`)', 'http,https'],
    ]);
    expect(warnings.join()).to.match(/^service misplaced: .*deploy.labels/);
  });

  it('says what it cannot read or keep', () => {
    const Mounts = [{ Type: 'bind' as const, Source: '/srv/t.yml', Target: '/traefik.yml' }];
    expect(read(traefik({ Args: ports, Mounts })).warnings).to.include(
      '/traefik.yml (mounted from /srv/t.yml)',
    );
    expect(read(traefik({ Args: [...ports, '--providers.file.directory=/conf'] })).warnings).to.include(
      'cannot read /conf',
    );
    const given = (text: string) => read(undefined, {}, { 'a.yml': text });
    expect(given('http: {routers: {nas: {rule: Host(`nas.test`)}}}').warnings).to.include(
      'router nas@file for Host(`nas.test`) will not be served',
    );
    expect(() => given('http:\n\tsecret: 1')).to.throw(/^cannot read a.yml: invalid YAML in line 2$/);
    expect(() => given('services: {}')).to.throw('a.yml is neither');
    expect(() => given('http: {{ range $i }}')).to.throw('templates');
    expect(() => findTraefik([traefik({}), traefik({}, { Name: 'b' })])).to.throw('--traefik-service');
  });

  it('requires a copy of each file that is mounted into the directory', () => {
    const Mounts = ['/conf/a.yml', '/conf/b.yml'].map((Target) => ({ Type: 'bind' as const, Target }));
    const spec = traefik({ Args: [...ports, '--providers.file.directory=/conf'], Mounts });
    expect(read(spec, {}, { 'a.yml': 'http: {}' }).warnings).to.include('cannot read /conf');
    expect(read(spec, {}, { 'a.yml': 'http: {}', 'b.yml': '# empty' }).warnings).to.equal('');
  });

  it('warns about sites that no router in the report covers', () => {
    const { warnings } = read(
      traefik({ Args: ['--providers.redis', '--providers.swarm.defaultRule=Host(`a`)'] }),
    );
    expect(warnings).to.include('providers other than').and.include('default rule');
    const old = serviceOf({ Name: 'a', Labels: { 'traefik.frontend.rule': 'Host:a' }, TaskTemplate: {} });
    expect(moveReport([old], unknown).warnings.join()).to.include('Traefik 1');
  });

  it("names routers on containers, and TCP routers on Traefik's own service", () => {
    const own = traefik({ Args: ports }, { Labels: { 'traefik.tcp.routers.db.rule': 'HostSNI(`*`)' } });
    const withOnContainers = (Name: string, Labels: Texts): ServiceSpec => ({
      Name,
      Labels: site(),
      TaskTemplate: { ContainerSpec: { Image: 'demo', Labels } },
    });
    const specs = [
      own,
      withOnContainers('more', labelsOf({ 'routers.b.rule': 'Host(`b.test`)' })),
      withOnContainers('same', site()),
    ];
    expect(moveReport(specs.map(serviceOf), read(own)).warnings).to.deep.equal([
      'service edge_traefik: its TCP and UDP routers will not be served: publish those ports instead',
      'service more: the gateway does not read the Traefik labels on its containers. Move them to deploy.labels',
    ]);
    const warningsWith = (flag: string) => read(traefik({ Args: [...ports, flag] })).warnings;
    expect(warningsWith('--providers.docker')).to.include('containers that belong to no service');
    expect(warningsWith('--providers.docker.swarmMode')).to.equal('');
  });

  it("names a lost serversTransport, and Traefik's other settings that are not copied", () => {
    const warningsOf = (Labels: Texts) =>
      moveReport([serviceOf({ Name: 'web', Labels, TaskTemplate: {} })], unknown).warnings.join();
    expect(warningsOf(site({ 'services.s.loadbalancer.serversTransport': 'mtls@file' }))).to.include(
      'serversTransport is ignored',
    );
    expect(warningsOf({ 'traefik.tcp.routers.db.rule': 'HostSNI(`*`)' })).to.include('traefik.enable=true');
    const Args = [
      ...ports,
      '--entrypoints.tls.transport.respondingTimeouts.readTimeout=0',
      '--metrics.prometheus',
    ];
    expect(read(traefik({ Args })).warnings).to.equal(
      "Traefik's settings for these are not copied: the entry points' timeouts; metrics",
    );
  });

  it('closes a route whose Traefik service has middlewares of its own', () => {
    const Labels = site({
      'services.s.loadbalancer.server.port': '80',
      'services.s.middlewares': 'auth',
      'middlewares.auth.basicauth.users': user,
    });
    expect(served(unknown, Labels)).to.match(
      /^closed: .*services.s.middlewares is not supported, and may restrict access/,
    );
  });

  it('finds Traefik in custom images', () => {
    const EndpointSpec = { Ports: [{ TargetPort: 443, PublishedPort: 443 }] };
    const specs = [
      traefik({ Image: 'shop_traefik:1' }, { Name: 'edge', EndpointSpec }),
      traefik({ Image: 'edge', Env: ['TRAEFIK_ENTRYPOINTS_WEB_ADDRESS=:80'] }),
      traefik({ Image: 'traefik/whoami' }, { Name: 'web', EndpointSpec }),
      traefik({ Image: 'traefik-forward-auth' }),
    ];
    expect(specs.map((spec) => findTraefik([spec]) === spec)).to.deep.equal([true, true, false, false]);
  });

  it('finds guarded routers whose requests would go to an open route', () => {
    const risks = (spec: ServiceSpec | undefined, given: Texts, Labels = site()) => {
      const config = read(spec, {}, given);
      return bypassedRouters(
        [spec ?? [], { Name: 'web', Labels, TaskTemplate: {} }].flat(),
        config,
        config.sources,
      );
    };
    const rule = 'Host(`a.test`) && PathPrefix(`/admin`)';
    const inFile = (more: object) => {
      const middlewares = { login: { basicAuth: { users: [user] } }, gzip: { compress: {} } };
      const admin = { rule, middlewares: ['login'], service: 'web@swarm', ...more };
      return risks(undefined, { 'a.yml': toYaml({ http: { middlewares, routers: { admin } } }) });
    };
    expect(inFile({})[0]?.message).to.match(/^router admin@file .* r@swarm would get/);
    expect(inFile({ middlewares: [], service: 'noop@internal' })).to.have.length(1);
    for (const harmless of [
      { middlewares: ['gzip'] },
      { rule: 'Host(`other.test`)' },
      { priority: 1 },
      { service: 'api@internal' },
    ])
      expect(inFile(harmless)).to.deep.equal([]);
    const admin = { 'routers.admin.rule': rule, 'routers.admin.middlewares': 'login' };
    expect(risks(traefik({ Args: ports }, { Labels: labelsOf(admin) }), {})).to.have.length(1);
    expect(risks(undefined, {}, site({ ...admin, 'routers.admin.entrypoints': 'tls' }))).to.have.length(1);
    expect(risks(undefined, {}, site(admin))).to.deep.equal([]);
    const unsupported = { 'routers.admin.rule': 'PathRegexp(`^/admin/\\pL+`)' };
    // A certain risk stops the import, even if the cluster already reads Traefik's labels.
    for (const found of [
      risks(undefined, {}, site({ ...admin, ...unsupported })),
      risks(undefined, {}, site({ ...unsupported, 'routers.admin.service': 'noop@internal' })),
      risks(undefined, {}, site({ ...unsupported, 'routers.admin.tls.options': 'staff@file' })),
      risks(traefik({ Args: ports }, { Labels: labelsOf({ ...admin, ...unsupported }) }), {}),
      inFile({ rule: unsupported['routers.admin.rule'] }),
    ])
      expect(found.map(({ isCertain }) => isCertain)).to.deep.equal([true]);
    expect(inFile({ rule: unsupported['routers.admin.rule'], middlewares: ['gzip'] })).to.deep.equal([]);
    expect(risks(undefined, {}, site(unsupported))).to.deep.equal([]);
  });

  it('keeps a default client check until a file replaces it', () => {
    const before = read(
      undefined,
      {},
      { 'a.yml': 'tls: {options: {default: {clientAuth: {caFiles: [/ca]}}}}' },
    );
    const after = (text: string) => served(read(undefined, {}, { 'b.yml': text }, before), site());
    expect(after('http: {middlewares: {gzip: {compress: {}}}}')).to.match(/^closed/);
    expect(after('tls: {options: {default: {}}}')).to.equal('http https');
  });

  it('changes single options, and keeps those of sources that are gone', () => {
    const config = read(
      undefined,
      {},
      { 'new.yml': 'http: {middlewares: {more: {compress: {}}}}' },
      withFlags(tls),
    );
    expect(served(config, site({ 'routers.r.middlewares': 'gzip,more@file' }))).to.equal(
      'http https compress compress',
    );
    expect(served(editedConfig(config, [['ENTRYPOINTS.tls.http.TLS', 'false']], []), site())).to.equal(
      'http',
    );
    expect(served(editedConfig(config, [], ['entryPoints.plain']), site())).to.equal('https');
    expect(() => editedConfig(config, [['log.level', 'INFO']], [])).to.throw('does not use');
    expect(() => editedConfig(config, [['entryPoints.a.address', '80']], [])).to.throw('not an address');
    expect(() => editedConfig(config, [], ['entryPoints.pla'])).to.throw('is not set');
  });

  describe("without Traefik's configuration", () => {
    const secure = { 'routers.s.rule': 'Host(`a.test`)', 'routers.s.tls': 'true' };
    const using = (option: string, value: string) => ({
      'routers.r.middlewares': 'm',
      [`middlewares.m.${option}`]: value,
    });
    const admin = 'Host(`a.test`) && PathPrefix(`/admin`)';

    it('adds HTTPS to a router that names no entry point, unless that could bypass another router', () => {
      expect(served(unknown, site())).to.equal('http https');
      expect(served(unknown, site({ ...secure, 'routers.s.rule': admin }))).to.equal('http https; https');
      expect(served(unknown, site(secure))).to.equal('http; https');
      expect(
        served(
          unknown,
          site({ ...secure, 'routers.r.rule': admin, ...using('redirectscheme.scheme', 'https') }),
        ),
      ).to.equal('http redirect-scheme; https');
      const wildcard = { ...secure, 'routers.s.rule': 'Host(`*.test`)', 'routers.s.middlewares': 'login' };
      expect(served(unknown, site({ ...wildcard, ...using('redirectscheme.scheme', 'https') }))).to.match(
        /^http redirect-scheme;/,
      );
      const guarded = {
        'routers.r.rule': admin,
        'routers.r.entrypoints': 'web',
        ...using('basicauth.users', user),
      };
      expect(served(unknown, site({ ...guarded, 'routers.s.rule': 'Host(`a.test`)' }))).to.equal(
        'http basic-auth; http',
      );
    });

    it('closes a route that uses anything that may be an access restriction', () => {
      const all = [
        site({ 'routers.r.tls.options': 'staff@file' }),
        site({ 'routers.r.middleware': 'login' }),
        site(using('headers.allowedHosts', 'b.test')),
        site(using('basicauth.usersFile', '/users')),
        site({
          ...using('forwardauth.address', 'http://edge_sso'),
          ...using('forwardauth.forwardBody', 'true'),
        }),
        { 'traefik.enable': 'true', 'traefik.frontend.auth.basic': user },
      ];
      for (const labels of all) expect(served(unknown, labels)).to.match(/^closed: /);
      expect(served(unknown, site(using('headers.allowedHosts', 'A.test')))).to.equal('http https headers');
    });
  });

  it('reads any option identically in every format, and rejects other text with a message', () => {
    const path = fc.array(fc.stringMatching(/^[a-zA-Z][\w-]{0,5}$/), { minLength: 1, maxLength: 5 });
    const property = fc.property(
      path,
      fc.string().map((text) => text.trim()),
      (keys, value) => {
        const tree = keys.reduceRight<unknown>((inner, key) => ({ [key]: inner }), value);
        const expected = [[keys.join('.'), value]];
        expect(optionsOfFlags([`--${keys.join('.')}=${value}`])).to.deep.equal(expected);
        expect(optionsOfFile({ name: 'a.yml', text: toYaml(tree) }, new Map())).to.deep.equal(expected);
        expect(optionsOfFile({ name: 'a.toml', text: toToml(tree) }, new Map())).to.deep.equal(expected);
        expect(() => attempt(() => read(undefined, {}, { a: `entryPoints: ${value}` }))).not.to.throw();
      },
    );
    fc.assert(property, { seed: 7, numRuns: 100 });
  });
});
