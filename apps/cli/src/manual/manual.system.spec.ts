import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { program } from '../program.js';
import { completion, shells } from './completion.js';
import { manPage } from './man-page.js';
import { wordsOf } from './command-tree.js';

/** Runs a script in a shell and returns its output. */
function printedBy(shell: string, option: string, script: string): string {
  const { stdout, stderr } = spawnSync(shell, [option, '-c', script], { encoding: 'utf8' });
  expect(stderr).to.equal('');
  return stdout.trim();
}

const hasShell = (name: string): boolean => spawnSync(name, ['-c', 'true']).status === 0;

/** Returns the completions that bash offers after these words. */
function offeredBy(typed: string): string[] {
  const words = typed.split(' ');
  const script = `${completion(program, 'bash')}
    COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')}); COMP_CWORD=${words.length - 1}; _enxame
    echo "\${COMPREPLY[@]}"`;
  return printedBy('bash', '--norc', script).split(' ').filter(Boolean);
}

describe('manual', () => {
  it('completes commands, their options and their choices in bash', () => {
    expect(offeredBy('enxame dev ')).to.deep.equal(['up', 'down', 'ls', '-h', '--help']);
    expect(offeredBy('enxame dev up --name x --wo')).to.deep.equal(['--workers']);
    expect(offeredBy('enxame completion f')).to.deep.equal(['fish']);
    expect(offeredBy('enxame dev up up-')).to.deep.equal([]);
  });

  it('is loaded by zsh from its directory, and offers the same completions', function () {
    if (!hasShell('zsh')) {
      console.log('      skipped: zsh is not installed');
      this.skip();
    }
    const folder = mkdtempSync(join(tmpdir(), 'enxame-zsh-'));
    try {
      writeFileSync(join(folder, '_enxame'), completion(program, 'zsh'));
      // zsh can show completions only on an interactive line, so stubs print them instead.
      const script = `fpath=(${folder} $fpath); autoload -Uz compinit; compinit -D -u; print $_comps[enxame]
        _describe() { print -l -- "\${(P@)2}" }; _files() { print files }
        typed() { words=("$@"); CURRENT=$#; PREFIX=$words[-1]; $_comps[enxame] }
        typed enxame dev ''; typed enxame dev ls --h; typed enxame restore x`;
      expect(printedBy('zsh', '-f', script).split('\n')).to.deep.equal([
        '_enxame',
        'up:Start a local cluster',
        'down:Stop a local cluster',
        'ls:List local clusters',
        '--json:Print JSON',
        '-h:Print help',
        '--help:Print help',
        'files',
      ]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('is loaded by fish, which lists the completions', function () {
    if (!hasShell('fish')) {
      console.log('      skipped: fish is not installed');
      this.skip();
    }
    const script = `${completion(program, 'fish')}
      complete -C 'enxame dev '
      complete -C 'enxame dev up --wo'`;
    expect(printedBy('fish', '--no-config', script).split('\n')).to.deep.equal([
      'down\tStop a local cluster',
      'ls\tList local clusters',
      'up\tStart a local cluster',
      '--workers\tNumber of workers',
    ]);
  });

  it('has an example for every command, with flags that exist', () => {
    for (const { path, commands, examples, options } of wordsOf(program)) {
      if (commands.length > 0) continue;
      expect(examples, `${path} needs .example(...)`).to.not.have.length(0);
      for (const example of examples) {
        expect(example).to.contain(path);
        const [own = ''] = example.slice(example.indexOf(path)).split(/ [|#>] | -- /);
        const used = own.match(/(?<= )--?[a-z][a-z-]*/g) ?? [];
        expect(
          options.flatMap(({ flags }) => flags),
          example,
        ).to.include.members(used);
      }
    }
  });

  it('shows examples in the help and in the man page', () => {
    const status = program.commands.find((command) => command.name() === 'check')!;
    let help = '';
    status.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
    expect(help).to.contain('Examples:\n  enxame check');
    expect(manPage(program)).to.contain('Example: \\fBenxame check\\fR');
  });

  it('lists every command in the man page and the completions, except hidden commands', () => {
    const paths = wordsOf(program).map(({ path }) => path);
    expect(paths).to.include.members(['enxame', 'enxame dev up', 'enxame restore']);
    expect(paths).to.not.include('enxame installed');
    const page = manPage(program);
    for (const path of paths.slice(1)) {
      expect(page).to.contain(`.SS ${path.replaceAll('-', '\\-')}\n`);
      for (const shell of shells) expect(completion(program, shell)).to.contain(`'${path}'`);
    }
  });
});
