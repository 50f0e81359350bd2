import { wholeNumber, type CliCommand } from './command.js';
import { parseSince } from './since.js';
import { lazy } from './lazy.js';

const { printLogs } = lazy(() => import('../logs/logs.js'));

export function addLogsCommand(program: CliCommand): void {
  program
    .command('logs')
    .summary('Print or search the logs of a service or stack')
    .description(
      'Print the logs of a service or stack, including tasks that ended in the last 7 days. Exits 1 if a node could not be searched',
    )
    .argument('<name>', 'Service or stack, which may have been removed')
    .option(
      '--since <time>',
      'Only lines since a duration ago, such as 3d, or since a time, such as 2026-01-31T03:00',
      parseSince,
    )
    .option('--until <time>', 'Only lines before a duration ago, or before a time', parseSince)
    .option('--grep <text>', 'Only lines that contain this text')
    .option(
      '-C, --context <number>',
      'Also this many lines of the same task before and after each match, up to 1000',
      wholeNumber,
    )
    .option('-i, --ignore-case', 'Match the text in upper and lower case', false)
    .option('-n, --tail <number>', 'Only the last lines, up to 10000', wholeNumber)
    .option('-f, --follow', 'Keep printing new lines', false)
    .option('--json', 'Print one JSON object per line', false)
    .example('enxame logs shop --since 3d --grep timeout')
    .example('enxame logs shop_web --tail 20 -f')
    .action(printLogs);
}
