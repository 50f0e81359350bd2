/** Commands for services that run on a schedule. */
import { Argument } from 'commander';
import { withFullName } from '../service-name.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { cancelRuns, listJobs, listRuns, pauseJob, printTimes, resumeJob, runJob, setSwarmCronjob } = lazy(
  () => import('../cron/cron.js'),
);

export function addCronCommands(program: CliCommand): void {
  const cron = program
    .command('cron')
    .description('Manage services that run on a schedule (label enxame.cron)');

  cron
    .command('ls')
    .description('List scheduled services with their last and next runs')
    .option('--json', 'Print JSON', false)
    .example('enxame cron ls')
    .action(listJobs);

  cron
    .command('run')
    .description('Run a scheduled service now')
    .argument('<service>', 'Service name or ID')
    .option('--wait', 'Wait until the run ends. Exits 1 unless it succeeds', false)
    .option('--json', 'Print JSON', false)
    .example('enxame cron run --wait backup')
    .action(withFullName(runJob));

  for (const [name, description, action] of [
    ['pause', "Pause a service's schedule. A run in progress continues", pauseJob],
    ['resume', 'Resume a paused schedule. Runs that fell into the pause are left out', resumeJob],
    ['cancel', "Stop a scheduled service's runs in progress", cancelRuns],
  ] as const)
    cron
      .command(name)
      .description(description)
      .argument('<service>', 'Service name or ID')
      .option('--json', 'Print JSON', false)
      .example(`enxame cron ${name} backup`)
      .action(withFullName(action));

  cron
    .command('history')
    .description("List a scheduled service's runs, including skipped runs, newest first")
    .argument('<service>', 'Service name or ID')
    .option('--json', 'Print JSON', false)
    .example('enxame cron history backup')
    .action(withFullName(listRuns));

  cron
    .command('next')
    .description("Print a cron expression's next run times in UTC. Works without a cluster")
    .argument('<expression>', 'Cron expression, in quotes')
    .option('--from <instant>', 'List runs after this ISO 8601 time (default: now)')
    .option('--count <number>', 'Number of run times to list', wholeNumber, 5)
    .option('--timezone <zone>', 'Time zone of the expression (default: UTC)')
    .option('--json', 'Print JSON', false)
    .example("enxame cron next '30 3 * * *' --timezone Europe/Lisbon --count 3")
    .action(printTimes);

  cron
    .command('swarm-cronjob')
    .description(
      "Turn support for swarm-cronjob's labels on or off. Remove the swarm-cronjob service first, or jobs will run twice",
    )
    .addArgument(new Argument('<setting>', 'on or off').choices(['on', 'off']))
    .option(
      '--timezone <zone>',
      'Time zone of the schedules. If your swarm-cronjob service had a TZ variable, use the same value',
    )
    .option('--json', 'Print JSON', false)
    .example('enxame cron swarm-cronjob on --timezone Europe/Paris')
    .action(setSwarmCronjob);
}
