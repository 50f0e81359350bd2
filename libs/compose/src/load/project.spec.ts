import { expect } from 'chai';
import fc from 'fast-check';
import { ComposeError } from '../contract.js';
import {
  projectOf,
  stackOf,
  warningsOf,
  withWeb,
  type Files,
  type Options,
} from '../testing/example-project.js';
import { childOf, plainOf, type Plain } from './value.js';

function services(files: Files, options?: Options): Record<string, Record<string, Plain>> {
  return plainOf(childOf(projectOf(files, options).model, 'services')!) as Record<
    string,
    Record<string, Plain>
  >;
}

const environment = (files: Files, options?: Options): Plain | undefined =>
  services(files, options)['web']?.['environment'];

describe('loading a Compose project', () => {
  it('finds the file above the working directory, with its override and .env', () => {
    const files = {
      'docker-compose.yml': withWeb('environment: {A: $A, B: $B}'),
      'docker-compose.override.yml': 'services: {web: {environment: [C=3]}}',
      '.env': 'A=file\nB=file',
    };
    const options = { workingDirectory: '/home/shop/src', shell: { B: 'shell' } };
    expect(environment(files, options)).to.deep.equal({ A: 'file', B: 'shell', C: '3' });
    expect(environment(files, { files: ['docker-compose.yml'] })).to.deep.equal({ A: 'file', B: 'file' });
    expect(() => projectOf({ 'other.yaml': '' })).to.throw(
      'no compose.yaml in /home/shop or its parent directories',
    );
  });

  it('takes its name from the flag, the variable, the file or the directory', () => {
    const file = `name: My App\n${withWeb('hostname: ${COMPOSE_PROJECT_NAME}')}`;
    const shell = { COMPOSE_PROJECT_NAME: 'variable' };
    const projects = [
      projectOf(file, { name: 'flag', shell }),
      projectOf(file, { shell }),
      projectOf(file),
      projectOf(withWeb('')),
    ];
    expect(projects.map(({ name }) => name)).to.deep.equal(['flag', 'variable', 'myapp', 'shop']);
    expect(services(file)['web']?.['hostname']).to.equal('myapp');
  });

  it('interpolates every form of variable, in values only', () => {
    const cases = {
      '$SET ${SET} $$SET $ 5$': 'v v $SET $ 5$',
      '${EMPTY:-d} ${EMPTY-d} ${UNSET-d}': 'd  d',
      '${EMPTY:+a} ${EMPTY+a} ${UNSET+a}': ' a ',
      '${UNSET:-${ALSO:-$SET}}/${SET:-${UNSET:?unused}}': 'v/v',
      '${UNSET:-{"a":1}}': '{"a":1}',
    };
    for (const [text, value] of Object.entries(cases)) {
      const file = withWeb(`environment:\n  $SET: '${text}'`);
      expect(environment(file, { shell: { SET: 'v', EMPTY: '' } })).to.deep.equal({ $SET: value });
    }
    expect(warningsOf(projectOf(withWeb('hostname: $HOST\nuser: $HOST')).sources)).to.deep.equal([
      'compose.yaml:4: variable HOST is not set, so an empty string is used',
    ]);
  });

  it('reads env files with quotes, comments and CRLF; later files and environment win', () => {
    const first = [
      '# c',
      'export A = 1 # c',
      'B=a#b',
      'C="x\\n$A\\$" # c',
      "D='$A\\n'",
      'E="two',
      'lines"',
      'SHELL_ONLY',
      'F=1',
      'G=1',
    ];
    const files = {
      'compose.yaml': withWeb(
        'environment: [G=own]\nenv_file: [a.env, {path: b.env, format: raw}, {path: no.env, required: false}]',
      ),
      'a.env': first.join('\r\n'),
      'b.env': 'F="$A"',
    };
    expect(environment(files, { shell: { SHELL_ONLY: 's' } })).to.deep.equal({
      A: '1',
      B: 'a#b',
      C: 'x\n1$',
      D: '$A\\n',
      E: 'two\nlines',
      SHELL_ONLY: 's',
      F: '"$A"',
      G: 'own',
    });
  });

  it("reads unquoted values as Docker's tools do", () => {
    const file = withWeb(
      'environment: {A: 1.50, B: 010, C: yes, D: True, E: 1_000, F: 123456789012345678, G: 12:30, H: "1.50", I: 1e7, J: }',
    );
    const values = ['1.5', '8', 'yes', 'true', '1000', '123456789012345678', '12:30', '1.50', '1e+07', null];
    expect(Object.values(environment(file) as object)).to.deep.equal(values);
  });

  it('merges mappings, appends lists, replaces commands and mounts, and obeys !reset and !override', () => {
    const files = {
      'a.yaml': `x-base: &base {user: base, tty: true}\n${withWeb(
        '<<: *base\nuser: own\ncommand: a b\ndns: 1.1.1.1\nvolumes: [/a:/x, /b:/y]\nports: [80]\nlabels: [a=1, b=2]\ncap_add: [A]',
      )}`,
      'b.yaml': withWeb(
        'command: [c]\ndns: [1.1.1.1, 2.2.2.2]\nvolumes: [/c:/x]\nports: !reset []\nlabels: {b: !reset null, c: 3}\ncap_add: !override [B]',
      ),
    };
    expect(services(files, { files: ['a.yaml', 'b.yaml'] })['web']).to.deep.equal({
      image: 'app',
      user: 'own',
      tty: 'true',
      command: ['c'],
      dns: ['1.1.1.1', '2.2.2.2'],
      labels: { a: '1', c: '3' },
      cap_add: ['B'],
      volumes: [
        { type: 'bind', source: '/c', target: '/x' },
        { type: 'bind', source: '/b', target: '/y' },
      ],
    });
  });

  it('resolves paths and variables of extends and include where they were written', () => {
    const stack = stackOf({
      'compose.yaml':
        'include: [db/compose.yaml]\nservices: {web: {extends: {file: base/base.yaml, service: app}, user: web}}',
      'base/base.yaml': 'services: {root: {build: ., user: root}, app: {extends: root, env_file: app.env}}',
      'base/app.env': 'A=1',
      'db/compose.yaml': 'services: {db: {image: "db:$TAG", environment: [TAG]}}',
      'db/.env': 'TAG=17',
    });
    const facts = stack.services.map(({ build, spec }) => {
      const { Image, User, Env } = spec.TaskTemplate.ContainerSpec!;
      return [Image, User, Env, build?.context];
    });
    expect(facts).to.deep.equal([
      ['db:17', undefined, ['TAG=17'], undefined],
      ['shop_web:latest', 'web', ['A=1'], '/home/shop/base'],
    ]);
  });

  it('leaves out the services of inactive profiles, and their missing files', () => {
    const file = withWeb(
      '',
      '  debug: {image: a, profiles: [debug]}\n  seed: {image: a, profiles: [seed], env_file: missing}',
    );
    expect(projectOf(file).inactive).to.deep.equal(['debug', 'seed']);
    expect(projectOf(file, { profiles: ['debug'] }).inactive).to.deep.equal(['seed']);
    expect(projectOf(file, { shell: { COMPOSE_PROFILES: 'other, debug' } }).inactive).to.deep.equal(['seed']);
  });

  it('accepts the indentation of brackets and quotes that Docker accepts', () => {
    const file = withWeb('command: [\n"a",\n"b"\n]\nuser: "one\ntwo"\nhostname: "h"# comment');
    expect(services(file)['web']).to.deep.equal({
      image: 'app',
      command: ['a', 'b'],
      user: 'one two',
      hostname: 'h',
    });
  });

  it('names the file, the line and the cause of a mistake', () => {
    const cases: [Files, string][] = [
      ['services:\n\tweb:\n\t\timage: a', 'compose.yaml:2: the line is indented with a tab'],
      [
        withWeb('enviroment: []'),
        'compose.yaml:4: unknown key "enviroment" in services.web (did you mean environment?)',
      ],
      [withWeb('user:\u00a0a\ntty: true'), 'compose.yaml:4: a non-breaking space follows'],
      [`name: 店\n${withWeb('')}`, 'invalid project name "店"'],
      [withWeb('ports: 80'), 'compose.yaml:4: services.web.ports must be a list'],
      [
        withWeb('environment:\n  - A: 1'),
        'compose.yaml:5: services.web.environment[0] must be a single value: if the text contains ": ", put it in quotes',
      ],
      [withWeb('image: b'), 'compose.yaml:4: "image" is already defined in line 3'],
      [withWeb('ports:\n  - 80:99999'), 'compose.yaml:5: invalid port "80:99999"'],
      [withWeb('volumes: [$DATA:/data]'), 'compose.yaml:4: invalid volume ":/data": the source is empty'],
      [withWeb('user: ${U:?ask Anna}'), 'compose.yaml:4: required variable U is not set: ask Anna'],
      [withWeb('user: ${U'), 'compose.yaml:4: "${" has no closing brace'],
      [withWeb('env_file: a.env'), 'compose.yaml:4: a.env does not exist'],
      [withWeb('extends: web'), 'compose.yaml:4: "extends" forms a cycle'],
      [withWeb('user: *u'), 'compose.yaml:4: no anchor named "u"'],
      ['include: [compose.yaml]', 'compose.yaml:1: compose.yaml includes itself'],
      [
        { 'compose.yaml': withWeb(''), '.env': 'A=1\nB="hunter2' },
        '.env:2: the value has no closing quote (")',
      ],
      ['', 'compose.yaml:1: the project has no services'],
    ];
    for (const [files, message] of cases) expect(() => projectOf(files)).to.throw(ComposeError, message);
  });

  it('rejects input that is too large, or would be after expansion', () => {
    const levels = (line: (level: number) => string): string =>
      Array.from({ length: 30 }, (_each, level) => line(level)).join('\n');
    const cases: [Files, string][] = [
      [`x-0: &a0 x\n${levels((n) => `x-${n + 1}: &a${n + 1} [*a${n}, *a${n}, *a${n}]`)}`, 'aliases expanded'],
      [
        { 'compose.yaml': '', '.env': `A0=x\n${levels((n) => `A${n + 1}=$A${n}$A${n}`)}` },
        'the project exceeds 16 MB',
      ],
      [`a: ${'['.repeat(100)}${']'.repeat(100)}`, 'nested too deeply'],
      [`a: ${'['.repeat(10_000)}`, 'nested too deeply'],
      ['#'.repeat(2 ** 20 + 1), 'larger than the limit of 1024 kB'],
      [withWeb('ports: [1-65535]'), 'at most 5000 ports'],
    ];
    for (const [files, message] of cases) expect(() => projectOf(files)).to.throw(ComposeError, message);
  });

  it('either converts a mistyped project or names a line', () => {
    const file = withWeb(
      `command: sh -c "a 'b'"\nports: ["127.0.0.1:80-81:80-81/udp", {target: 1}]\nvolumes: [v:/v:ro, ./f:/f]\nenv_file: [{path: .env}]
extends: {service: db}\nhealthcheck: {test: a, interval: 1s}\nulimits: {nofile: 1}\nextra_hosts: {a: [b]}\ntmpfs: /t:size=1m
build: {context: ., args: [A]}\npre_start: [{command: a}]\nsecrets: [s]\nuser: \${A:-\${B}}\ndepends_on: [db]`,
      '  db: &db {image: a, mem_limit: 1g, networks: {n: {aliases: [a]}}}\nvolumes: {v: }\nnetworks: {n: {external: {name: a}}}\nsecrets: {s: {file: f}}',
    );
    const pieces = fc.constantFrom(
      '',
      ' ',
      '\n',
      '\t',
      '[',
      ']',
      '{',
      '}',
      ':',
      ', ',
      '"',
      '$',
      '-',
      '~',
      '*db',
      '!reset ',
      '__proto__',
      '? ',
      '---\n',
    );
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(12), pieces), { minLength: 1, maxLength: 2 });
    const property = fc.property(edits, edits, (inFile, inEnv) => {
      const edited = (text: string, list: typeof inFile): string =>
        list.reduce(
          (rest, [at, cut, piece]) =>
            rest.slice(0, at % text.length) + piece + rest.slice((at % text.length) + cut),
          text,
        );
      try {
        stackOf({
          'compose.yaml': edited(file, inFile),
          '.env': edited('A="a b c d e f g h"\nB=${A}/some/long/path/to/a/file', inEnv),
          f: 'x',
        });
      } catch (error) {
        if (!(error instanceof ComposeError && /^[\w.]+:\d+: /.test(error.message))) throw error;
      }
    });
    fc.assert(property, {
      seed: Number(process.env['FUZZ_SEED'] ?? 1),
      numRuns: Number(process.env['FUZZ_RUNS'] ?? 300),
    });
  });
});
