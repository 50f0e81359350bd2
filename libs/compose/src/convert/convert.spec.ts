import type { ContainerSpec, ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { ComposeError } from '../contract.js';
import { stackOf, warningsOf, withWeb, type Files, type Options } from '../testing/example-project.js';

const own = { 'com.docker.stack.namespace': 'shop' };
const specOf = (files: Files, options?: Options): ServiceSpec =>
  stackOf(files, options).services.find(({ key }) => key === 'web')!.spec;
const containerOf = (files: Files, options?: Options): ContainerSpec =>
  specOf(files, options).TaskTemplate.ContainerSpec!;

describe('converting a Compose project', () => {
  // The expected template is what Docker CLI 29 sends for this file, without the ids and with ForceUpdate left to the plan.
  it('gives the task template of docker stack deploy', () => {
    const file = withWeb(
      `entrypoint: a && b
command: sh -c "echo 'a b' \\"x\\""
environment: {B: , A0: 1, A: ""}
extra_hosts: ["b:1.1.1.1", "a:[::2]"]
cap_add: [net_admin, CHOWN]
cap_drop: [CHOWN, MKNOD]
ulimits: {nproc: 5, nofile: {soft: 1, hard: 2}}
init: false
tty: false
stop_grace_period: 0s
healthcheck: {test: curl x, interval: 1m30s, retries: 0}
volumes: [/anon, "data:/d:ro,nocopy", ext:/e, /abs/:/abs/:rshared, {type: tmpfs, target: /t, tmpfs: {size: 1000}}]
networks: {z: {aliases: [www]}, default: }
secrets: [{source: s, target: t, uid: "1", mode: 0400}]
restart: on-failure:3
logging: {options: {max-file: 3}}
deploy:
  resources: {limits: {cpus: "0.33", memory: 1.5G}, reservations: {}}
  placement: {constraints: [a==b], preferences: [{spread: x}]}`,
      'volumes: {data: , ext: {external: {name: real}}}\nnetworks: {z: {name: a}}\nsecrets: {s: {external: true}}',
    );
    expect(specOf(file).TaskTemplate).to.deep.equal({
      ContainerSpec: {
        Image: 'app:latest',
        Labels: own,
        Command: ['a', '&&', 'b'],
        Args: ['sh', '-c', `echo 'a b' "x"`],
        Env: ['A0=1', 'A=', 'B'],
        Privileges: { CredentialSpec: null, SELinuxContext: null, NoNewPrivileges: false },
        Init: false,
        StopGracePeriod: 0,
        Healthcheck: { Test: ['CMD-SHELL', 'curl x'], Interval: 90e9 },
        Hosts: ['1.1.1.1 b', '::2 a'],
        CapabilityAdd: ['CAP_CHOWN', 'CAP_NET_ADMIN'],
        CapabilityDrop: ['CAP_MKNOD'],
        Ulimits: [
          { Name: 'nofile', Soft: 1, Hard: 2 },
          { Name: 'nproc', Soft: 5, Hard: 5 },
        ],
        Mounts: [
          { Type: 'volume', Target: '/anon' },
          {
            Type: 'volume',
            Source: 'shop_data',
            Target: '/d',
            ReadOnly: true,
            VolumeOptions: { NoCopy: true, Labels: own },
          },
          { Type: 'volume', Source: 'real', Target: '/e', VolumeOptions: {} },
          { Type: 'bind', Source: '/abs/', Target: '/abs/', BindOptions: { Propagation: 'rshared' } },
          { Type: 'tmpfs', Target: '/t', TmpfsOptions: { SizeBytes: 1000 } },
        ],
        Secrets: [{ SecretName: 's', File: { Name: 't', UID: '1', GID: '0', Mode: 0o400 } }],
      },
      Resources: { Limits: { NanoCPUs: 330e6, MemoryBytes: 1.5 * 2 ** 30 }, Reservations: {} },
      RestartPolicy: { Condition: 'on-failure', MaxAttempts: 3 },
      Placement: { Constraints: ['a==b'], Preferences: [{ Spread: { SpreadDescriptor: 'x' } }] },
      Networks: [
        { Target: 'a', Aliases: ['www', 'web'] },
        { Target: 'shop_default', Aliases: ['web'] },
      ],
      LogDriver: { Options: { 'max-file': '3' } },
    });
  });

  it('honours the keys that docker stack deploy ignores or refuses', () => {
    const keys =
      'mem_limit: 1g\nmemswap_limit: 3g\ncpus: 1.5\nscale: 2\nprivileged: true\nshm_size: 1k\ndevices: [/dev/fuse:r]';
    const { TaskTemplate: template, Mode } = specOf(
      withWeb(`${keys}\nnetwork_mode: host\nsecurity_opt: [no-new-privileges:true]`),
    );
    expect(Mode).to.deep.equal({ Replicated: { Replicas: 2 } });
    expect(template.Resources).to.deep.equal({
      Limits: { NanoCPUs: 1.5e9, MemoryBytes: 2 ** 30 },
      SwapBytes: 2 ** 31,
    });
    expect(template.Networks).to.deep.equal([{ Target: 'host' }]);
    expect(template.ContainerSpec?.Privileges?.NoNewPrivileges).to.equal(true);
    expect(JSON.parse(template.ContainerSpec?.Labels?.['com.enxame.host-config'] ?? '')).to.deep.equal({
      Privileged: true,
      ShmSize: 1024,
      Devices: [{ PathOnHost: '/dev/fuse', PathInContainer: '/dev/fuse', CgroupPermissions: 'r' }],
    });
  });

  it('puts dependencies, aliases, routes and pinned volumes into service labels, and makes jobs of migrations', () => {
    const stack = stackOf(
      withWeb(
        `links: [db:database]\nlabels: {enxame.http: a.test}\npre_start: [{command: seed, environment: [A=1]}]
depends_on: {migrate: {condition: service_completed_successfully}, db: {condition: service_started, required: false}}`,
        `  migrate: {image: app, restart: "no", depends_on: {db: {condition: service_healthy}}}
  db: {image: db, restart: always, container_name: postgres, volumes: [data:/data]}\nvolumes: {data: }\nnetworks: {default: {driver: bridge}}`,
      ),
    );
    const added = ({ Labels = {} }: ServiceSpec): object =>
      Object.fromEntries(Object.entries(Labels).filter(([name]) => name.startsWith('enxame.')));
    expect(
      stack.services.map(({ key, spec, after }) => [
        key,
        Object.keys(spec.Mode!)[0],
        after.map((each) => each.key),
        added(spec),
      ]),
    ).to.deep.equal([
      [
        'db',
        'Replicated',
        [],
        {
          'enxame.volumes': 'pinned',
          'enxame.aliases': 'database,postgres',
          'enxame.own-names': 'db,postgres',
        },
      ],
      ['migrate', 'ReplicatedJob', ['db'], { 'enxame.depends-on': 'db:healthy' }],
      ['web-pre-start', 'ReplicatedJob', ['migrate', 'db'], {}],
      [
        'web',
        'Replicated',
        ['web-pre-start'],
        {
          'enxame.check': '/',
          'enxame.check.status': '200-499',
          'enxame.depends-on': 'migrate:completed',
          'enxame.http': 'a.test',
          'enxame.own-names': 'web',
          'enxame.volumes.stop-first': 'true',
        },
      ],
    ]);
    const { RestartPolicy, Networks, ContainerSpec: hook } = stack.services[2]!.spec.TaskTemplate;
    expect([RestartPolicy, Networks, hook?.Args, hook?.Env]).to.deep.equal([
      { Condition: 'none' },
      [{ Target: 'shop_default' }],
      ['seed'],
      ['A=1'],
    ]);
    expect(stack.networks.map(({ spec }) => spec)).to.deep.equal([
      { Name: 'shop_default', Driver: 'overlay', Labels: own },
    ]);
    expect(stack.warnings).to.deep.equal([]);
  });

  it("declares a canary's volumes exclusive only if its file does", () => {
    const labels = ['', ', enxame.volumes.exclusive: "true"'].map((more) => {
      const web = withWeb(`deploy: { labels: { enxame.http: a.test, enxame.rollout: canary${more} } }`);
      return stackOf({ 'compose.yaml': web }).services[0]!.spec.Labels!['enxame.volumes.exclusive'];
    });
    expect(labels).to.deep.equal([undefined, 'true']);
  });

  it('ships bound files and small directories as configs', () => {
    const files = {
      'compose.yaml': withWeb('volumes: [./conf:/etc/app:ro, ./a.conf:/etc/app/b.conf:ro]'),
      'conf/a.conf': 'a',
      'conf/b.conf': 'hidden by the second mount',
      'conf/bin/run': '#!',
      'a.conf': 'b',
    };
    const { payloads, services } = stackOf(files);
    const { Configs = [], Mounts } = services[0]!.spec.TaskTemplate.ContainerSpec!;
    const contentOf = (name?: string): string =>
      atob(payloads.find(({ spec }) => spec.Name === name)!.spec.Data);
    expect(Mounts).to.equal(undefined);
    expect(
      Configs.map(({ File, ConfigName }) => [File?.Name, File?.Mode, contentOf(ConfigName)]),
    ).to.have.deep.members([
      ['/etc/app/a.conf', 0o444, 'a'],
      ['/etc/app/b.conf', 0o444, 'b'],
      ['/etc/app/bin/run', 0o555, '#!'],
    ]);
  });

  it('refuses a writable data directory, also one that has files, unless it may become a volume', () => {
    for (const mount of ['./new:/srv', './pg:/var/lib/postgresql/data', './uploads:/srv']) {
      const files = {
        'compose.yaml': withWeb(`volumes: [${mount}]`),
        'pg/PG_VERSION': '17',
        'uploads/a.png': 'x',
      };
      expect(() => stackOf(files)).to.throw(
        /^compose.yaml:4: .* looks like a data directory.*Use a named volume/,
      );
      const [source = '', Target] = mount.slice(2).split(':');
      expect(containerOf(files, { bindsAsVolumes: true }).Mounts).to.deep.equal([
        { Type: 'volume', Source: `shop_${source}`, Target, VolumeOptions: { Labels: own } },
      ]);
    }
  });

  it('reads commands, hosts, port ranges and restart as Compose does', () => {
    for (const empty of ['[]', '""'])
      expect(containerOf(withWeb(`entrypoint: ${empty}`)).Command).to.deep.equal(['']);
    const { TaskTemplate: template, EndpointSpec } = specOf(
      withWeb(
        'entrypoint:\ncommand: "app #fff 80"\nextra_hosts: ["h=0.0.0.1,[::2]"]\nports: [8000-8002:80]\nrestart: no',
      ),
    );
    expect(template.ContainerSpec)
      .to.deep.include({ Args: ['app', '#fff', '80'], Hosts: ['0.0.0.1 h', '::2 h'] })
      .and.not.have.property('Command');
    expect(EndpointSpec?.Ports?.map(({ PublishedPort }) => PublishedPort)).to.deep.equal([8000]);
    expect(template.RestartPolicy).to.deep.equal({ Condition: 'none' });
  });

  it('runs an awaited service once, also without "restart" and with a port', () => {
    const { services } = stackOf(
      withWeb(
        'depends_on: {seed: {condition: service_completed_successfully}}',
        '  seed: {image: a, expose: [80], deploy: {replicas: 1}}',
      ),
    );
    expect(services[0]?.spec).to.nested.include({
      'Mode.ReplicatedJob.TotalCompletions': 1,
      'TaskTemplate.RestartPolicy.Condition': 'none',
    });
  });

  it('lets exit code 0 end only a service that declares no restarts, deployment, port, check or route', () => {
    const declarations = [
      '',
      'restart: always',
      'deploy: {replicas: 1}',
      'ports: [80:80]',
      'healthcheck: {test: ok}',
      'labels: [enxame.http=a.test]',
    ];
    const labels = declarations.map(
      (keys) => stackOf(withWeb(keys)).services[0]!.spec.Labels?.['enxame.restart'],
    );
    expect(labels).to.deep.equal(['unless-done', ...Array(5).fill(undefined)]);
  });

  it('starts a linked service first, unless the two depend on each other', () => {
    const orderOf = (db: string): string[] =>
      stackOf(withWeb('links: [db:x]', `  db: {image: a, ${db}}`)).services.map(
        ({ key, after }) => `${key} ${after.length}`,
      );
    expect(['', 'links: [web]', 'depends_on: [web]'].map(orderOf)).to.deep.equal([
      ['db 0', 'web 1'],
      ['web 0', 'db 0'],
      ['web 0', 'db 1'],
    ]);
  });

  it('renames services whose names have a dot or are too long, and keeps their DNS names', () => {
    const keys = ['laravel.test', `${'a'.repeat(60)}1`, `${'a'.repeat(60)}2`];
    const file = withWeb(`depends_on: [${keys}]`, keys.map((key) => `  ${key}: {image: a}`).join('\n'));
    const specs = stackOf(file)
      .services.slice(0, 3)
      .map(({ spec }) => spec);
    for (const { Name } of specs) expect(Name).to.match(/^shop_[\w-]{1,58}$/);
    expect(specs.flatMap(({ TaskTemplate }) => TaskTemplate.Networks?.[0]?.Aliases)).to.deep.equal(keys);
    expect(specOf(file).Labels?.['enxame.depends-on']).to.equal(
      specs.map(({ Name }) => `${Name.slice(5)}:started`).join(),
    );
    expect(() => stackOf('services: {a.b: {image: a}, a-b: {image: a}}')).to.throw('both be named shop_a-b');
  });

  it('updates a website start-first if two of its tasks can run side by side', () => {
    const route = 'labels: {enxame.http: a.test}\n';
    for (const [keys, order] of [
      [route, 'start-first'],
      [`${route}volumes: [data:/a:ro]\ntmpfs: /b`, 'start-first'],
      ['labels: [traefik.enable=true]\ndeploy: {resources: {limits: {memory: 64m}}}', 'start-first'],
      [`${route}deploy: {update_config: {order: stop-first}}`, 'stop-first'],
      ...[
        'volumes: [data:/a]',
        'volumes: [/a]',
        'volumes: [/srv:/a]',
        'scale: 2',
        'network_mode: host',
        'ports: [{target: 1, mode: host}]',
      ].map((key) => [route + key]),
      ['ports: [8101:3000]', 'start-first'],
      ['ports: [8001:6379]'],
      ['ports: [7000:7000]\nenvironment: [PORT=7000]'],
      ['labels: {enxame.check: ":8000/ready"}', 'start-first'],
      ['labels: {enxame.check: none}'],
      ['ports: [80:80/udp]'],
      ['ports: [{target: 80, mode: host}]'],
    ])
      expect(specOf(withWeb(keys!, 'volumes: {data: }')).UpdateConfig?.Order, keys).to.equal(order);
  });

  it('infers nothing from a URL', () => {
    const { services } = stackOf(
      "services: {web: {image: a, environment: {A: 'http://api:8000'}}, api: {image: a}}",
    );
    expect(services.map(({ spec }) => spec.UpdateConfig?.Order)).to.deep.equal([undefined, undefined]);
  });

  it('gives a public route without a health check a check for its own path', () => {
    const site = (more = ''): string => `labels: {enxame.http: a.test, ${more}}\n`;
    for (const [keys, ...expected] of [
      [site(), '/', '200-499'],
      ['labels: {enxame.http: "a.test:9000/api,b.test"}', '/api', '200-499'],
      [`${site()}healthcheck: {disable: true}`, '/', '200-499'],
      [site('enxame.check.status: "200"'), '/', '200'],
      [site('enxame.check: /ready'), '/ready'],
      [site('enxame.check: none'), 'none'],
      [`${site()}healthcheck: {test: "true"}`],
      [site('enxame.http.allow: 10.0.0.0/8')],
      [site('enxame.http.auth: users')],
      [`${site()}deploy: {mode: replicated-job}`],
      ['labels: [traefik.enable=true]'],
      ['ports: [80:80]'],
    ]) {
      const { Labels = {} } = specOf(withWeb(keys!));
      expect([Labels['enxame.check'], Labels['enxame.check.status']].filter(Boolean), keys).to.deep.equal(
        expected,
      );
    }
  });

  it('sends a private file as a secret that keeps its permissions', () => {
    const filesOf = (keys: string): unknown =>
      containerOf({ 'compose.yaml': withWeb(`volumes: [./id:/id:ro]\n${keys}`), id: 'private' }).Secrets?.map(
        ({ File }) => File,
      );
    expect(filesOf('')).to.deep.equal([{ Name: '/id', UID: '1000', GID: '1000', Mode: 0o400 }]);
    expect(filesOf('user: "7:8"')).to.deep.equal([{ Name: '/id', UID: '7', GID: '8', Mode: 0o400 }]);
  });

  it('warns that a private file becomes a config if it is too large for a secret', () => {
    const warningsFor = (id: string): string =>
      warningsOf(stackOf({ 'compose.yaml': withWeb('volumes: [./id:/id:ro]'), id })).join();
    expect(warningsFor('private'.padEnd(500 * 1024))).to.include(
      './id is private, but too large for a secret',
    );
    for (const id of ['private'.padEnd(500 * 1024 - 1), 'public'.padEnd(500 * 1024)])
      expect(warningsFor(id)).not.to.include('too large');
  });

  it('pins local data, for hooks too, unless the file asks for a directory on each node', () => {
    const volumes = `volumes: {data: , slot: {name: "a{{.Task.Slot}}"}, nfs: {driver_opts: {type: nfs, device: ":/a"}}, host: {driver_opts: {o: bind, device: /a}}}`;
    for (const [source, deploy, label] of [
      ['data', 'replicas: 3', 'pinned'],
      ['data', 'labels: [enxame.scale=0..3]', 'pinned'],
      ['data', 'mode: replicated-job', 'pinned'],
      ['data', 'placement: {max_replicas_per_node: 1}', 'pinned'],
      ['data', 'replicas: 2, placement: {max_replicas_per_node: 1}', 'per-node'],
      ['data', 'mode: global', 'per-node'],
      ['data', 'labels: [enxame.volumes=per-node]', 'per-node'],
      ['/srv', '', 'pinned'],
      ['host', '', 'pinned'],
      ['/srv', 'replicas: 2'],
      ['/var/run/docker.sock', ''],
      ['slot', ''],
      ['nfs', ''],
    ]) {
      const { services } = stackOf(
        withWeb(`volumes: [${source}:/a]\npre_start: [{command: a}]\ndeploy: {${deploy}}`, volumes),
      );
      expect(
        services.map(({ spec }) => spec.Labels?.['enxame.volumes']),
        `${source} ${deploy}`,
      ).to.deep.equal([label, label]);
    }
  });

  it('deploys a secret from a variable that only a label names, by its key or its full name', () => {
    for (const name of ['users', 'shop_users']) {
      const file = withWeb(`labels: {enxame.http.auth: ${name}}`, 'secrets: {users: {environment: USERS}}');
      const { payloads } = stackOf(file, { shell: { USERS: 'a:b' } });
      expect(payloads.map(({ spec }) => spec.Name)).to.deep.equal(['shop_users']);
      if (name !== 'users') expect(stackOf(file, { shell: { USERS: '' } }).payloads).to.deep.equal([]);
    }
  });

  it("warns if a secret's variable is empty", () => {
    const file = withWeb('secrets: [pw]', 'secrets: {pw: {environment: PW}}');
    const warningsFor = (PW: string): string =>
      warningsOf(stackOf({ 'compose.yaml': file, '.env': `PW=${PW}` })).join();
    expect(warningsFor('')).to.include('variable PW is empty, so the secret will be empty too');
    expect(warningsFor('x')).not.to.include('is empty');
  });

  it('warns that a hook does not see anonymous volumes', () => {
    const { warnings } = stackOf(withWeb('volumes: [/data]\npre_start: [{command: migrate}]'));
    expect(warnings.map(({ message }) => message).join()).to.contain(
      "does not share the service's anonymous volumes",
    );
  });

  it("warns that a hook does not see each replica's or node's volume", () => {
    const warningsFor = (keys: string, volume = '{}'): string =>
      warningsOf(
        stackOf(
          withWeb(
            `volumes: [data:/a]\npre_start: [{command: migrate}]\n${keys}`,
            `volumes: {data: ${volume}}`,
          ),
        ),
      ).join();
    expect(warningsFor('', '{name: "a{{.Task.Slot}}"}')).to.contain("does not give it each replica's data");
    expect(warningsFor('deploy: {mode: global}')).to.contain("only one node's copy of volume shop_data");
    expect(warningsFor('deploy: {replicas: 3}')).not.to.contain('the hook');
  });

  it('tells the cluster which volumes a later service mounts together', () => {
    const { services } = stackOf(
      withWeb(
        'volumes: [aa:/a]',
        '  db: {image: a, volumes: [bb:/b]}\n  backup: {image: a, volumes: [aa:/a:ro, bb:/b:ro]}\nvolumes: {aa: , bb: }',
      ),
    );
    expect(services.map(({ spec }) => spec.Labels?.['enxame.volumes.together'])).to.deep.equal([
      'shop_aa,shop_bb',
      'shop_aa,shop_bb',
      undefined,
    ]);
  });

  it('names every key that it does not honour', () => {
    const keys =
      'build: .\nvolumes: [.:/app]\ndomainname: a\nports: [127.0.0.1:5432:5432, 80:80]\nuse_api_socket: true\nx-note: a\nnetworks:\n  default:\n    priority: 1';
    const stack = stackOf(withWeb(keys, 'models: {a: {model: b}}'));
    expect(warningsOf(stack).map((line) => line.split(': ', 3).join(': '))).to.deep.equal([
      'compose.yaml:5: services.web.volumes[0]: ignored',
      'compose.yaml:6: services.web.domainname: ignored',
      'compose.yaml:7: services.web.ports[0]: ignored',
      'compose.yaml:8: services.web.use_api_socket: ignored',
      'compose.yaml:12: services.web.networks.default.priority: ignored',
      'compose.yaml:13: models: ignored',
    ]);
    expect(
      stack.services[0]?.spec.EndpointSpec?.Ports?.map(({ PublishedPort }) => PublishedPort),
    ).to.deep.equal([80]);
  });

  it('binds ports to their addresses, and suggests forwarding for loopback ports', () => {
    const ports = '127.0.0.1:15432:5432 10.8.0.1:81:80 [fd00::1]:81:80 10.8.0.1::53/udp 10.8.0.1:90:90 90:90';
    const stack = stackOf(
      withWeb(`ports: ${JSON.stringify(ports.split(' '))}\nlabels: {enxame.ports.bind: "10.8.0.2:81"}`),
    );
    expect(stack.services[0]?.spec.Labels?.['enxame.ports.bind']).to.equal(
      '10.8.0.1:81,[fd00::1]:81,10.8.0.1::53/udp,10.8.0.2:81',
    );
    expect(warningsOf(stack).join()).to.match(/enxame.http=HOSTNAME.*enxame forward web 15432:5432/);
  });

  it('rejects what it cannot deploy, and names the line', () => {
    const large = Object.fromEntries(Array.from({ length: 101 }, (_each, index) => [`site/${index}`, 'x']));
    const cases: [string, string][] = [
      ['mem_limit: lots', 'services.web.mem_limit: expected a size such as 512m, but found "lots"'],
      ['stop_grace_period: 30', 'expected a duration such as 30s'],
      ['volumes: [data:/data]', 'volume "data" is not defined'],
      ['volumes: [./nginx.conf:/etc/nginx.conf]', './nginx.conf does not exist'],
      ['volumes: [./site:/site:ro]', './site has more than 100 entries'],
      ['network_mode: service:vpn', "cannot share another container's namespace"],
      ['depends_on: [web]', 'dependencies form a cycle: web -> web'],
      ['depends_on: {db: {condition: service_healthy}}', 'service "db" is not defined'],
      ['build: {ssh: [default]}', 'services.web.build.ssh: "enxame deploy" cannot build with this option'],
    ];
    const built = stackOf({
      'compose.yaml': withWeb('build: .\nvolumes: [./site:/site]\nrestart: always'),
      ...large,
    });
    expect(warningsOf(built)[0]).to.include('./site is too large to send to the nodes');
    for (const [keys, message] of cases)
      expect(() => stackOf({ 'compose.yaml': withWeb(keys), ...large }))
        .to.throw(ComposeError, message)
        .with.property('message')
        .match(/^compose.yaml:4: /);
  });
});
