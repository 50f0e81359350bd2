/**
 * Checks the C programs' formatting, or fixes it with `--write`. Needs Debian 12's clang-format, because other versions
 * format differently.
 */
import { execFileSync, spawnSync } from 'node:child_process';

const tool = 'clang-format-14';

if (spawnSync(tool, ['--version']).error) {
  process.stdout.write(`${tool} is not installed: the format of C files is not checked\n`);
} else {
  const files = execFileSync('git', ['ls-files', '*.c', '*.h'], { encoding: 'utf8' }).trim().split('\n');
  const how = process.argv.includes('--write') ? ['-i'] : ['--dry-run', '--Werror'];
  process.exitCode = spawnSync(tool, [...how, ...files], { stdio: 'inherit' }).status ?? 1;
}
