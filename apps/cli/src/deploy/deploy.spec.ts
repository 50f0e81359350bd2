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
import { projectReader } from './read-project.js';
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
    return convertProject(
      projectReader({ projectName: 'shop', projectDirectory: directory } as DeployOptions)(),
    );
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

  it('has a plan that lists each request that the cluster will send', () => {
    const stack = stackOf({
      'compose.yaml': `services:
  site: {image: a, labels: {enxame.http: "a.test:80/app"}}
  api: {image: a, labels: {enxame.check: ":8000/ready", enxame.check.status: "204,401"}}
  off: {image: a, labels: {enxame.http: "b.test:80", enxame.check: none}}
  db: {image: a, ports: ["5432:5432"]}`,
    });
    const images = { resolved: new Map(), fingerprints: new Map(), rebuilds: false };
    const plan = planStack(stack, { services: [], tasks: [], networks: [], payloads: [] }, images);
    const lines = planLines(
      { stack, plan, buildCount: 0, prunes: false, warnings: [], fit: undefined },
      false,
    );
    expect(lines.filter((line) => line.includes('GET'))).to.have.members([
      '  check site: GET /app, expecting 200-499 (enxame.check)',
      '  check api: GET /ready on port 8000, expecting 204,401 (enxame.check)',
    ]);
  });

  it('has a plan that warns of a global service without a node', () => {
    const stack = stackOf({ 'compose.yaml': 'services: {agent: {image: a, deploy: {mode: global}}}' });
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
      .and.not.match(/All tasks fit/);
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
