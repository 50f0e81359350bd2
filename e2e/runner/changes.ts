/** Chooses the release-only files that cover what has changed, so that new code does not wait for a nightly run. */
import { spawnSync } from 'node:child_process';
import { changedFilesMax, coveredPaths } from '../suites.js';
import { root } from './commands.js';

const daySeconds = 24 * 60 * 60;

/** `numstat` is the output of `git diff --numstat`. The file that covers the most changed lines comes first. */
export function filesCovering(numstat: string, covered = coveredPaths): string[] {
  const changes = numstat.split('\n').flatMap((line) => {
    const [added, removed, path] = line.split('\t');
    // git prints a dash in place of the counts of a binary file.
    return path === undefined ? [] : [{ path, lines: Number(added) + Number(removed) || 1 }];
  });
  const linesUnder = (prefixes: readonly string[], name: string): number =>
    changes
      .filter(({ path }) => !path.endsWith('.spec.ts'))
      .filter(({ path }) => path.endsWith(`/${name}.e2e.ts`) || prefixes.some((one) => path.startsWith(one)))
      .reduce((sum, { lines }) => sum + lines, 0);
  return Object.entries(covered)
    .map(([name, prefixes]) => ({ name, lines: linesUnder(prefixes, name) }))
    .filter(({ lines }) => lines > 0)
    .sort((a, b) => b.lines - a.lines)
    .map(({ name }) => name);
}

function git(...args: string[]): string {
  return spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 }).stdout?.trim() ?? '';
}

/** A clone of the main branch is not ahead of anything, so the commits of its last day count as the change. */
function baseCommit(): string {
  const fork = git('merge-base', 'HEAD', 'origin/main');
  if (fork !== '' && fork !== git('rev-parse', 'HEAD')) return fork;
  const committedAt = Number(git('log', '-1', '--format=%ct'));
  return git('rev-list', '-1', `--before=${committedAt - daySeconds}`, 'HEAD');
}

export function filesForChanges(): string[] {
  const base = process.env['ENXAME_TEST_BASE'] ?? baseCommit();
  if (git('rev-parse', '--verify', '--quiet', `${base}^{commit}`) === '') {
    console.log(
      'Not tested: the files that cover the changes. Set ENXAME_TEST_BASE to a commit of this clone.',
    );
    return [];
  }
  const files = filesCovering(git('diff', '--numstat', '--no-renames', base, '--'));
  const [chosen, left] = [files.slice(0, changedFilesMax), files.slice(changedFilesMax)];
  console.log(`For the changes since ${base.slice(0, 8)}, these also run: ${chosen.join(', ') || 'none'}`);
  if (left.length > 0) console.log(`These cover fewer changed lines, and do not run: ${left.join(', ')}`);
  return chosen;
}
