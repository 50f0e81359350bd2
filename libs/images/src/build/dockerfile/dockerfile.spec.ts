import { expect } from 'chai';
import { parseDockerfile, readTrigger, stagesUpTo } from './stages.js';

/** Returns the instructions of the first stage. */
function instructions(...lines: string[]): unknown[] {
  const { stages } = parseDockerfile(['FROM base', ...lines].join('\n'));
  return (stages[0]?.instructions ?? []).map(({ line: _line, text: _text, ...rest }) => rest);
}

describe('Dockerfile', () => {
  const plainCopy = { keepGitDir: false, parents: false, link: false, excludes: [], heredocs: [] };
  const table: [line: string, instruction: object][] = [
    ['run echo  a', { kind: 'RUN', command: { kind: 'shell', line: 'echo  a' }, mounts: [], heredocs: [] }],
    [
      'RUN ["a", "b c"]',
      { kind: 'RUN', command: { kind: 'exec', words: ['a', 'b c'] }, mounts: [], heredocs: [] },
    ],
    ['RUN [ -f x ]', { kind: 'RUN', command: { kind: 'shell', line: '[ -f x ]' }, mounts: [], heredocs: [] }],
    ['CMD []', { kind: 'CMD', command: { kind: 'exec', words: [] } }],
    [
      'ENV a=b c="d e" f=g\\ h',
      {
        kind: 'ENV',
        pairs: [
          { name: 'a', value: 'b' },
          { name: 'c', value: '"d e"' },
          { name: 'f', value: 'g\\ h' },
        ],
      },
    ],
    ['ENV key some value', { kind: 'ENV', pairs: [{ name: 'key', value: 'some value' }] }],
    ['ARG a b=c', { kind: 'ARG', args: [{ name: 'a' }, { name: 'b', value: 'c' }] }],
    ['COPY a b /c/', { kind: 'COPY', sources: ['a', 'b'], destination: '/c/', ...plainCopy }],
    [
      'COPY --from=x --chown=1:2 --chmod=755 ["a b", "/c"]',
      {
        kind: 'COPY',
        sources: ['a b'],
        destination: '/c',
        from: 'x',
        chown: '1:2',
        chmod: '755',
        ...plainCopy,
      },
    ],
    [
      'RUN --mount=type=cache,target=/c --mount=target=$X --network=none true',
      {
        kind: 'RUN',
        command: { kind: 'shell', line: 'true' },
        mounts: ['type=cache,target=/c', 'target=$X'],
        network: 'none',
        heredocs: [],
      },
    ],
    [
      'COPY --link --exclude=a --exclude=b x /',
      { kind: 'COPY', sources: ['x'], destination: '/', ...plainCopy, link: true, excludes: ['a', 'b'] },
    ],
    [
      'ADD --checksum=sha256:1 --keep-git-dir=true x /',
      {
        kind: 'ADD',
        sources: ['x'],
        destination: '/',
        ...plainCopy,
        checksum: 'sha256:1',
        keepGitDir: true,
        parents: false,
        link: false,
      },
    ],
    ['EXPOSE 80 81/udp', { kind: 'EXPOSE', words: ['80', '81/udp'] }],
    ['VOLUME ["/a", "/b"]', { kind: 'VOLUME', words: ['/a', '/b'] }],
    ['HEALTHCHECK NONE', { kind: 'HEALTHCHECK', command: 'NONE', flags: {} }],
    ['CMD ["a]\\"", "b"]', { kind: 'CMD', command: { kind: 'exec', words: ['a]"', 'b'] } }],
    ['CMD ["a"] and more', { kind: 'CMD', command: { kind: 'shell', line: '["a"] and more' } }],
    ["CMD ['a']", { kind: 'CMD', command: { kind: 'shell', line: "['a']" } }],
    ['SHELL ["bash", "-c"]', { kind: 'SHELL', words: ['bash', '-c'] }],
    ['ONBUILD run make', { kind: 'ONBUILD', trigger: 'run make' }],
    ['ONBUILD later x', { kind: 'ONBUILD', trigger: 'later x' }],
    ['WORKDIR /a b', { kind: 'WORKDIR', argument: '/a b' }],
    ['MAINTAINER me', { kind: 'MAINTAINER', argument: 'me' }],
  ];
  for (const [line, instruction] of table) {
    it(`reads ${line}`, () => {
      expect(instructions(line)).to.deep.equal([instruction]);
    });
  }

  it('joins continued lines, skipping comments and empty lines between them', () => {
    const { stages } = parseDockerfile(
      'FROM a\nRUN one \\\n  # no\n\n  two \\  \n three\nRUN four\\\\\nUSER x',
    );
    expect(stages[0]?.instructions.map(({ line, text }) => [line, text])).to.deep.equal([
      [2, 'RUN one   two  three'],
      [7, 'RUN four\\\\'],
      [8, 'USER x'],
    ]);
  });

  it('reads the escape character only from a directive at the top', () => {
    const top = parseDockerfile('# syntax=docker/dockerfile:1\n# escape=`\nFROM a\nRUN one `\n two \\\n');
    expect(top.escape).to.equal('`');
    expect(top.stages[0]?.instructions.map(({ text }) => text)).to.deep.equal(['RUN one  two \\']);
    expect(parseDockerfile('# a comment\n# escape=`\nFROM a').escape).to.equal('\\');
  });

  it('reads here-documents from the following lines', () => {
    const [copy, run, spaced, list] = instructions(
      'COPY <<EOF <<-"B" /to/',
      'one $x',
      'EOF',
      '\ttwo',
      '\tB',
      'RUN cat <<E | sh',
      'x',
      'E',
      'RUN cat <<"the end"',
      'y',
      'the end',
      'RUN ["cat", "<<E"]',
    );
    expect(copy).to.deep.include({
      heredocs: [
        { name: 'EOF', expand: true, content: 'one $x\n' },
        { name: 'B', expand: false, content: 'two\n' },
      ],
    });
    expect(run).to.deep.include({ heredocs: [{ name: 'E', expand: true, content: 'x\n' }] });
    expect(spaced).to.deep.include({ heredocs: [{ name: 'the end', expand: false, content: 'y\n' }] });
    expect(list).to.deep.include({ heredocs: [] });
  });

  it('finds stages by name and number', () => {
    const { stages, globalArgs } = parseDockerfile(
      'ARG V=1\nFROM a:$V AS One\nRUN x\nFROM --platform=linux/amd64 b\nFROM one',
    );
    expect(globalArgs.map(({ args }) => args)).to.deep.equal([[{ name: 'V', value: '1' }]]);
    expect(
      stages.map(({ from: { image, stageName, platform } }) => [image, stageName, platform]),
    ).to.deep.equal([
      ['a:$V', 'one', undefined],
      ['b', undefined, 'linux/amd64'],
      ['one', undefined, undefined],
    ]);
    expect(stagesUpTo(stages, 'ONE').length).to.equal(1);
    expect(stagesUpTo(stages, '1').length).to.equal(2);
    expect(stagesUpTo(stages, '').length).to.equal(3);
    expect(() => stagesUpTo(stages, 'noe')).to.throw(
      'target stage "noe" could not be found (did you mean one?)',
    );
    expect(() => stagesUpTo(stages, 'other')).to.throw(/could not be found$/);
  });

  const mistakes: [text: string, message: string][] = [
    ['FROM a\nRUNN x', 'dockerfile parse error on line 2: unknown instruction: RUNN (did you mean RUN?)'],
    ['FROM a\nNONSENSE', 'dockerfile parse error on line 2: unknown instruction: NONSENSE'],
    ['FROM a b', 'dockerfile parse error on line 1: FROM requires either one or three arguments'],
    [
      'FROM a AS 1x',
      `dockerfile parse error on line 1: invalid name for build stage: "1x", name can't start with a number or contain symbols`,
    ],
    ['FROM a\n\nENV x', 'dockerfile parse error on line 3: ENV must have two arguments'],
    [
      'FROM a\nENV a=b c',
      `dockerfile parse error on line 2: Syntax error - can't find = in "c". Must be of the form: name=value`,
    ],
    [
      'FROM a\nCOPY x',
      'dockerfile parse error on line 2: COPY requires at least two arguments, but only one was provided. Destination could not be determined.',
    ],
    ['FROM a\nCOPY --what=1 x y', 'dockerfile parse error on line 2: unknown flag: --what'],
    ['FROM a\nCOPY --link=x x y', 'line 2: expecting boolean value for flag --link, not: x'],
    ['FROM a\nADD --parents x y', 'line 2: unknown flag: --parents'],
    ['FROM a\nRUN --security=other x', 'line 2: security "other" is not valid'],
    ['FROM a\nRUN --mount=type=nope x', 'line 2: unsupported mount type "nope"'],
    ['FROM a\nRUN --network=other x', 'line 2: unsupported network mode: "other"'],
    [
      'FROM a\nCMD ["a", 1]',
      'dockerfile parse error on line 2: when using JSON array syntax, arrays must be comprised of strings only',
    ],
    [
      'FROM a\nSHELL bash',
      'dockerfile parse error on line 2: SHELL requires the arguments to be in JSON form',
    ],
    ['FROM a\nONBUILD FROM b', "dockerfile parse error on line 2: FROM isn't allowed as an ONBUILD trigger"],
    [
      'FROM a\nHEALTHCHECK RUN x',
      'dockerfile parse error on line 2: Unknown type "RUN" in HEALTHCHECK (try CMD)',
    ],
    ['FROM a\nRUN <<E\nx', 'dockerfile parse error on line 2: unterminated heredoc'],
    ['RUN x', 'dockerfile parse error on line 1: no build stage in current context'],
    ['ARG a', 'dockerfile contains no stages to build'],
    ['FROM a\nRUN --mont=type=tmpfs x', 'line 2: unknown flag: --mont (did you mean mount?)'],
    ['# only this', 'file with no instructions'],
    ['\n\n', 'file with no instructions'],
    ['', 'the Dockerfile (Dockerfile) cannot be empty'],
  ];
  for (const [text, message] of mistakes) {
    it(`refuses ${JSON.stringify(text)}`, () => {
      expect(() => parseDockerfile(text)).to.throw(message);
    });
  }

  it('reads a trigger as one instruction', () => {
    expect(readTrigger('RUN make')).to.deep.include({ kind: 'RUN', text: 'RUN make' });
    expect(() => readTrigger('RUN a\nRUN b')).to.throw('must be a single instruction');
  });
});
