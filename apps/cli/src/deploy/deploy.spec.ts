import { convertProject, planStack, type Stack } from '#libs/compose';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { extract } from 'tar-stream';
import { BuildContext } from './build-context.js';
import { commitOf, lacksCommit } from './deployment-request.js';
import type { DeployOptions } from './options.js';
import { planDocument, planLines, type Report } from './plan-report.js';
import { readProject } from './read-project.js';
import { RegistryLogins } from './registry-logins.js';

describe("a project on the user's disk", () => {
  let directory: string;
  beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'enxame-project-'))));
  afterEach(() => rmSync(directory, { recursive: true }));

  function write(files: Record<string, string | Buffer>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), content);
    }
  }

  function stackOf(files: Record<string, string | Buffer>): Stack {
    write(files);
    return convertProject(readProject({ projectName: 'shop', projectDirectory: directory } as DeployOptions));
  }

  it('may be saved with CRLF, a byte-order mark or as UTF-16', () => {
    const texts = {
      'compose.yaml': 'services:\n  web:\n    image: a\n    command: |\n      echo "é\n      $A"\n',
      '.env': 'A=ü\n',
    };
    const encodings = [
      (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
      (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
      (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    ];
    for (const encode of encodings) {
      const { services } = stackOf({
        'compose.yaml': encode(texts['compose.yaml']),
        '.env': encode(texts['.env']),
      });
      expect(services[0]?.spec.TaskTemplate.ContainerSpec?.Args).to.deep.equal(['echo', 'é\nü']);
    }
    expect(() => stackOf({ '.env': Buffer.from('\nA=ü\n', 'latin1') })).to.throw('not valid UTF-8 in line 2');
  });

  it('is sent to a build without the files that .dockerignore excludes, and hashed without timestamps', async () => {
    const { services } = stackOf({
      'compose.yaml': 'services: {web: {build: {context: app, dockerfile: ../Dockerfile}}}',
      Dockerfile: 'FROM scratch',
      'app/.dockerignore': 'modules\n**/*.log\ndocs\n!docs/*/keep',
      'app/modules/a': 'a',
      'app/src/a.log': 'a',
      'app/src/main': 'a',
      'app/docs/a/keep': 'a',
      'app/docs/b/other': 'a',
    });
    symlinkSync('/etc', join(directory, 'app/link'));
    const read = (): BuildContext => BuildContext.read(services[0]!.build!);
    const names: string[] = [];
    for await (const entry of Readable.from(read().archive()).pipe(extract()))
      names.push(entry.resume().header.name);
    expect(names.join(' ')).to.equal(
      '.enxame.Dockerfile .dockerignore docs docs/a docs/a/keep link src src/main',
    );
    const hash = await read().hash();
    utimesSync(join(directory, 'app/src/main'), 1, 1);
    write({ 'app/src/a.log': 'b' });
    const planned = read();
    expect(await planned.hash()).to.equal(hash);
    write({ 'app/src/main': 'b' });
    expect(await read().hash()).to.not.equal(hash);
    expect(await Readable.from(planned.archive()).toArray().catch(String)).to.include(
      'src/main has changed since the command started',
    );
  });

  it('has commits whose order tells a stale deployment', () => {
    const git = (...words: string[]) =>
      execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...words], {
        cwd: directory,
        stdio: 'pipe',
      });
    git('init');
    const [first, second] = ['1', '2'].map((message) => {
      git('commit', '--allow-empty', '-m', message);
      return commitOf(directory);
    });
    const pairs = [
      [first, second],
      [`${first}-dirty`, second],
      [second, first],
      [first, `${first}-dirty`],
      [first, 'f'.repeat(40)],
      [first, '--help'],
      [undefined, second],
    ];
    expect(pairs.map(([own, other]) => lacksCommit(directory, own, other))).to.deep.equal([
      true,
      true,
      false,
      false,
      true,
      false,
      false,
    ]);
    git('clone', '--depth=1', `file://${directory}`, 'shallow');
    expect(lacksCommit(`${directory}/shallow`, second, first)).to.equal(false);
  });

  it('has a plan without the value of a secret, also where a variable or command repeats it', () => {
    const stack = stackOf({
      'compose.yaml': `services: {web: {image: a, command: login -p$PW --password=$PW, environment: ["URL=db://me:$PW@db"], secrets: [pw]}}
secrets: {pw: {environment: PW}}`,
      '.env': 'PW=hunter2!',
    });
    const images = { resolved: new Map(), fingerprints: new Map(), rebuilds: false };
    const Spec = { ...stack.services[0]!.spec, TaskTemplate: { ContainerSpec: { Image: 'a:latest' } } };
    const plan = planStack(
      stack,
      { services: [{ ID: 's', Version: { Index: 1 }, Spec }], tasks: [], networks: [], payloads: [] },
      images,
    );
    const report: Report = { stack, plan, buildCount: 0, prunes: false, warnings: [], fit: undefined };
    const shown = JSON.stringify([planDocument(report), planLines(report, true)]);
    expect(shown)
      .to.include('URL=db://me:<hidden>@db')
      .and.not.include('hunter2')
      .and.not.include(btoa('hunter2!'));
  });

  it('has a plan that says once for which services an open port is the only proof', () => {
    const stack = stackOf({
      'compose.yaml': `services:
  db: {image: a, ports: ["5432:5432"]}
  off: {image: a, ports: ["81:80"], healthcheck: {disable: true}}
  checked: {image: a, ports: ["82:80"], healthcheck: {test: "true"}}
  routed: {image: a, ports: ["83:80"], deploy: {labels: {enxame.http: "a.test:80"}}}
  dns: {image: a, ports: ["53:53/udp"]}
  worker: {image: a}`,
    });
    const images = { resolved: new Map(), fingerprints: new Map(), rebuilds: false };
    const plan = planStack(stack, { services: [], tasks: [], networks: [], payloads: [] }, images);
    const lines = () =>
      planLines({ stack, plan, buildCount: 0, prunes: false, warnings: [], fit: undefined }, false).filter(
        (line) => line.includes('health check'),
      );
    expect(lines()).to.deep.equal([
      'Without a health check, Enxame checks that the published ports of db, off are open, but may miss wrong answers.',
    ]);
    for (const each of plan.services) each.action = 'unchanged';
    expect(lines()).to.deep.equal([]);
  });

  /** For a change from one Compose file to another. */
  function planOf(before: string, after: string) {
    const [old, stack] = [before, after].map((text) =>
      stackOf({ 'compose.yaml': `${text}\nnetworks: {one: {}, two: {}}` }),
    ) as [Stack, Stack];
    const images = { resolved: new Map(), fingerprints: new Map(), rebuilds: false };
    // A live service names its networks by their IDs.
    const live = old.services.map(({ spec }) => ({ ID: spec.Name, Spec: spec }));
    const services = JSON.parse(JSON.stringify(live).replaceAll('"Target":"', '"Target":"id-')) as never;
    const networks = old.networks.map(({ spec }) => ({ ...spec, Id: `id-${spec.Name}` })) as never;
    return { stack, plan: planStack(stack, { services, tasks: [], networks, payloads: [] }, images) };
  }

  function planText(before: string, after: string, prunes: boolean): string {
    const { stack, plan } = planOf(before, after);
    return planLines({ stack, plan, buildCount: 0, prunes, warnings: [], fit: undefined }, false).join('\n');
  }

  it('has a plan that warns of a pruned back end which a URL still names', () => {
    const web = 'web: {image: a, environment: {API: "http://api:8000"}}';
    const isWarned = (more: string): boolean =>
      planText(`services: {${web}, api: {image: a}}`, `services: {${web}, ${more}}`, true).includes(
        'shop_api is still named in a URL of shop_web',
      );
    expect([isWarned('next: {image: a}'), isWarned('next: {image: a, container_name: api}')]).to.deep.equal([
      true,
      false,
    ]);
  });

  it('has a plan that warns of a caller which stays behind on a network', () => {
    const file = (caller: string, from: string, to: string): string => `services:
  ${caller}: {image: a, networks: [${from}], environment: {API: "http://api:8000"}}
  api: {image: a, networks: [${to}]}`;
    const isWarned = (next: string, prunes: boolean): boolean =>
      /! leaves the network on which \S+_web calls it/.test(
        planText(file('web', 'one', 'one'), next, prunes),
      );
    expect([
      isWarned(file('web', 'one', 'two'), true),
      isWarned(file('site', 'two', 'two'), false),
      isWarned(file('site', 'two', 'two'), true),
      isWarned(file('web', 'two', 'two'), false),
    ]).to.deep.equal([true, true, false, false]);
  });

  for (const [change, directive, isWarned] of [
    ['web: {image: a, networks: [two]}', '', true],
    ['app: {image: a, networks: {one: {aliases: [web]}}}', '', true],
    ['web: {image: a, networks: [one], deploy: {endpoint_mode: dnsrr}}', '', true],
    ['web: {image: b, networks: [one, two]}', '', false],
    ['web: {image: a, networks: [two]}', 'resolver 127.0.0.11;', false],
  ] as const)
    it(`has a plan that ${isWarned ? 'warns' : 'does not warn'} of a proxy's stale address: ${change} ${directive}`, () => {
      const file = (backEnd: string): string => `services:
  nginx: {image: a, networks: [one, two], configs: [site]}
  ${backEnd}
configs: {site: {content: "${directive} proxy_pass http://web:8000;"}}`;
      const text = planText(file('web: {image: a, networks: [one]}'), file(change), true);
      expect(text.includes('! the name web gets another address')).to.equal(isWarned);
    });

  it('has a plan that warns of unchecked back ends, and of a global service without a node', () => {
    const stack = stackOf({
      'compose.yaml': `services:
  web: {image: a, depends_on: [checked, scaled], deploy: {labels: {enxame.http: "a.test:80"}}}
  checked: {image: a, depends_on: [api], healthcheck: {test: "true"}}
  scaled: {image: a}
  api: {image: a}
  agent: {image: a, deploy: {mode: global}}`,
    });
    const images = { resolved: new Map(), fingerprints: new Map(), rebuilds: false };
    const plan = planStack(stack, { services: [], tasks: [], networks: [], payloads: [] }, images);
    const name = `${stack.name}_agent`;
    const fit = {
      fits: true,
      services: [{ name, fits: true, wanted: 0, placed: 0, nodes: [], details: [] }],
    };
    const text = () =>
      planLines({ stack, plan, buildCount: 0, prunes: false, warnings: [], fit }, true).join('\n');
    expect(text())
      .to.include(`${name} does not fit`)
      .and.not.match(/All tasks fit|health check/);
    for (const each of plan.services)
      Object.assign(each, {
        action: 'update',
        live: { Spec: each.service.key === 'scaled' ? each.spec : structuredClone(each.spec) },
      });
    expect(text()).to.include('a version of api that answers with errors');
  });

  it("sends a registry's login only for its images, and only if asked to", () => {
    write({
      'config.json': JSON.stringify({ auths: { 'https://index.docker.io/v1/': { auth: btoa('anna:a:b') } } }),
    });
    const logins = new RegistryLogins(true, directory);
    const header = logins.forImage('anna/app:1')['x-registry-auth'] ?? '';
    expect(JSON.parse(Buffer.from(header, 'base64url').toString())).to.deep.equal({
      username: 'anna',
      password: 'a:b',
    });
    expect([
      logins.forImage('other.test/app'),
      new RegistryLogins(false, directory).forImage('anna/app'),
    ]).to.deep.equal([{}, {}]);
  });
});
