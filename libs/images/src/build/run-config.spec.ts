import { expect } from 'chai';
import { BuildArgs, platformArgs } from './build-args.js';
import { isIgnored, readIgnoreFile } from './ignore-file.js';
import { parseDockerfile } from './dockerfile/stages.js';
import { applyChanges, applyConfig, isConfigInstruction, workdirOf } from './run-config.js';

describe('image configuration by instructions', () => {
  const base = { Cmd: ['sh'], Env: ['PATH=/bin', 'A=1'], WorkingDir: '/w' };
  const table: [change: string, config: object][] = [
    ['ENV A=2 B=$A', { Env: ['PATH=/bin', 'A=2', 'B=1'] }],
    ['ENV C $PATH and more', { Env: ['PATH=/bin', 'A=1', 'C=/bin and more'] }],
    ['CMD echo hi', { Cmd: ['/bin/sh', '-c', 'echo hi'] }],
    ['ENTRYPOINT ["/x"]', { Entrypoint: ['/x'] }],
    ['EXPOSE 8080:80 127.0.0.1::53/udp', { ExposedPorts: { '53/udp': {}, '80/tcp': {} } }],
    ['EXPOSE 80 7000-7001/udp', { ExposedPorts: { '80/tcp': {}, '7000/udp': {}, '7001/udp': {} } }],
    ['VOLUME /a /b', { Volumes: { '/a': {}, '/b': {} } }],
    ['LABEL x="y z"', { Labels: { x: 'y z' } }],
    ['WORKDIR ../other/./x', { WorkingDir: '/other/x' }],
    ['USER $A', { User: '1' }],
    ['STOPSIGNAL 9', { StopSignal: '9' }],
    ['STOPSIGNAL rtmin+3', { StopSignal: 'rtmin+3' }],
    ['CMD', { Cmd: [] }],
    ['ONBUILD RUN x', { OnBuild: ['RUN x'] }],
    [
      'HEALTHCHECK --interval=1m30s --timeout=500ms CMD ["a"]',
      { Healthcheck: { Test: ['CMD', 'a'], Interval: 90e9, Timeout: 0.5e9 } },
    ],
    ['HEALTHCHECK NONE', { Healthcheck: { Test: ['NONE'] } }],
  ];
  for (const [change, config] of table) {
    it(`applies ${change}`, () => {
      const changed = applyChanges(base, [change]);
      for (const [name, value] of Object.entries(config)) expect(changed).to.have.deep.property(name, value);
    });
  }

  it('treats an empty CMD as an empty shell command, as BuildKit does', () => {
    const base = { Cmd: ['sh'], Entrypoint: ['/x'] };
    const changed = (line: string): object => {
      const [instruction] = parseDockerfile(`FROM a\n${line}`).stages[0]?.instructions ?? [];
      if (instruction === undefined || !isConfigInstruction(instruction)) throw new Error(line);
      const options = { variables: new Map(), escape: '\\', commandSet: true, emptyIsALine: true };
      return applyConfig(base, instruction, options).config;
    };
    expect(changed('CMD')).to.deep.equal({ Cmd: ['/bin/sh', '-c', ''], Entrypoint: ['/x'] });
    expect(changed('CMD []')).to.deep.equal({ Entrypoint: ['/x'] });
    expect(changed('ENTRYPOINT []')).to.deep.equal({ Cmd: ['sh'] });
  });

  it('produces the same bytes regardless of the order of EXPOSE ports', () => {
    const changed = (line: string): string => {
      const [instruction] = parseDockerfile(`FROM a\n${line}`).stages[0]?.instructions ?? [];
      if (instruction === undefined || !isConfigInstruction(instruction)) throw new Error('no EXPOSE');
      const options = { variables: new Map<string, string>(), escape: '\\', commandSet: false };
      return JSON.stringify(applyConfig({}, instruction, options));
    };
    const expected =
      '{"config":{"ExposedPorts":{"443/tcp":{},"80/tcp":{}}},"comment":"EXPOSE 443 80","told":"EXPOSE [443/tcp 80/tcp]"}';
    expect([changed('EXPOSE 80 443'), changed('EXPOSE 443 80')]).to.deep.equal([expected, expected]);
  });

  it('drops the inherited command when the entrypoint is replaced', () => {
    expect(applyChanges(base, ['ENTRYPOINT ["/x"]'])).not.to.have.property('Cmd');
  });

  it('keeps a command that was given before the entrypoint', () => {
    expect(applyChanges(base, ['CMD ["a"]', 'ENTRYPOINT ["b"]'])).to.deep.include({
      Cmd: ['a'],
      Entrypoint: ['b'],
    });
  });

  const mistakes: [change: string, message: RegExp][] = [
    ['RUN x', /run is not a valid change command/],
    ['EXPOSE 70000', /invalid containerPort: 70000/],
    ['STOPSIGNAL SIG%', /invalid signal/],
    ['STOPSIGNAL FOO', /invalid signal: FOO/],
    ['HEALTHCHECK --interval=1 CMD x', /missing unit in duration "1"/],
    ['HEALTHCHECK --interval=soon CMD x', /invalid duration "soon"/],
    ['HEALTHCHECK --interval=1us CMD x', /cannot be less than 1ms/],
  ];
  for (const [change, message] of mistakes) {
    it(`refuses ${change}`, () => {
      expect(() => applyChanges(base, [change])).to.throw(message);
    });
  }

  it('resolves a relative WORKDIR against the previous one, and never above the root', () => {
    expect([
      workdirOf('/a', 'b'),
      workdirOf(undefined, 'b'),
      workdirOf('/a', '../../..'),
      workdirOf('/a', '/'),
    ]).to.deep.equal(['/a/b', '/b', '/', '/']);
  });
});

describe('arguments of a build', () => {
  it('include the platform arguments, which FROM always sees and a stage must declare', () => {
    const host = { os: 'linux', architecture: 'amd64' };
    const args = BuildArgs.forFile(
      {},
      platformArgs({ os: 'linux', architecture: 'arm', variant: 'v7' }, host),
    );
    expect(args.globalVariables().get('BUILDPLATFORM')).to.equal('linux/amd64');
    const stage = args.forStage();
    expect([...stage.variables(new Map(), { withPredefined: true })]).to.deep.equal([]);
    stage.add('TARGETPLATFORM', undefined);
    stage.add('TARGETARCH', undefined);
    expect([...stage.variables(new Map(), { withPredefined: true })]).to.deep.equal([
      ['TARGETPLATFORM', 'linux/arm/v7'],
      ['TARGETARCH', 'arm'],
    ]);
  });

  it('come from the command line, else the ARG, else the global ARG; the environment wins over all', () => {
    const args = BuildArgs.forFile({
      A: 'given',
      G: 'global given',
      HTTP_PROXY: 'p',
      UNUSED: 'x',
      NULL: null,
    });
    args.addGlobal('G', 'default');
    args.addGlobal('H', 'h');
    expect([...args.globalVariables()]).to.deep.equal([
      ['G', 'global given'],
      ['H', 'h'],
    ]);
    const stage = args.forStage();
    for (const [name, value] of [
      ['A', 'a'],
      ['B', 'b'],
      ['H', undefined],
      ['E', 'e'],
      ['NULL', undefined],
    ] as const)
      stage.add(name, value);
    const env = new Map([['E', 'environment']]);
    expect([...stage.variables(env, { withPredefined: true })]).to.deep.equal([
      ['HTTP_PROXY', 'p'],
      ['A', 'given'],
      ['B', 'b'],
      ['H', 'h'],
    ]);
    expect([...args.forStage().variables(env, { withPredefined: false })]).to.deep.equal([]);
    expect(args.unused()).to.deep.equal(['UNUSED']);
  });
});

describe("arguments by BuildKit's rules", () => {
  it('override an earlier ENV but not a later one, and are inherited by a derived stage', () => {
    const args = BuildArgs.forFile({});
    const base = args.forStage();
    for (const name of ['BEFORE', 'AFTER']) base.add(name, 'arg', { overEnv: true });
    base.add('UNSET', undefined, { overEnv: true });
    base.hide('AFTER');
    const env = new Map([
      ['BEFORE', 'env'],
      ['AFTER', 'env'],
      ['UNSET', 'env'],
    ]);
    for (const stage of [base, args.forStage(base)])
      expect([...stage.variables(env, { withPredefined: false })]).to.deep.equal([['BEFORE', 'arg']]);
    expect([...args.forStage().variables(env, { withPredefined: false })]).to.deep.equal([]);
  });
});

describe('.dockerignore', () => {
  const table: [rules: string, path: string, ignored: boolean][] = [
    ['Dockerfile', 'Dockerfile', true],
    ['*.md', 'a.md', true],
    ['*.md', 'b/a.md', false],
    ['**/*.md', 'b/c/a.md', true],
    ['**/*.md', 'a.md', true],
    ['b', 'b/c/d', true],
    ['b/**', 'b/c/d', true],
    ['b/*', 'b/c', true],
    ['*.md\n!README.md', 'README.md', false],
    ['*.md\n!README.md\nREADME*', 'README.md', true],
    ['# b', 'b', false],
    ['/b/', 'b', true],
    ['a?c', 'abc', true],
    ['a[b-d]c', 'acc', true],
    ['a[^b]c', 'abc', false],
    ['a\\*', 'a*', true],
    ['a\\*', 'ab', false],
    ['', 'a', false],
  ];
  for (const [rules, path, ignored] of table) {
    it(`${ignored ? 'leaves out' : 'keeps'} ${path} by ${JSON.stringify(rules)}`, () => {
      expect(isIgnored(readIgnoreFile(rules), path)).to.equal(ignored);
    });
  }
});
