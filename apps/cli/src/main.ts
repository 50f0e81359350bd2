#!/usr/bin/env node
/** `enxame`: the commands that the docker CLI does not have. */
import { ApiError } from '#libs/api-client';
import { isEnxameError } from '#libs/model';
import { outliveClosedOutput } from './closed-output.js';
import { program } from './program.js';
import { UserError } from './user-error.js';
import { verboseVersion } from './version.js';

// `--verbose` is not declared as a global option, because that would take it away from the subcommands.
const wantsVersions = /^--verbose (--version|-v)$/.test(process.argv.slice(2).sort().join(' '));

outliveClosedOutput();
try {
  if (wantsVersions) console.log(verboseVersion());
  else await program.parseAsync();
} catch (error) {
  if (error instanceof ApiError && error.status === 404 && error.message === 'page not found')
    console.error(
      process.argv.includes('')
        ? 'enxame: an argument is empty. Check the variables in the command'
        : 'enxame: this command needs a newer Enxame on the cluster. Run "enxame upgrade"',
    );
  else if (error instanceof UserError || error instanceof ApiError || isEnxameError(error))
    console.error(`enxame: ${error.message}`);
  else {
    const { sourcePositions } = await import('#libs/log');
    console.error(
      `enxame: ${error instanceof Error ? sourcePositions(error.stack ?? error.message) : String(error)}`,
    );
  }
  process.exit(1);
}
