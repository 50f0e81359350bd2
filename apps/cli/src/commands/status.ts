/** Commands that report on the health of a cluster. */
import { withFullName } from '../service-name.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { check, status } = lazy(() => import('../status/status.js'));
const { why } = lazy(() => import('../why/why.js'));

export function addStatusCommands(program: CliCommand): void {
  program
    .command('status')
    .description('Show the cluster, its problems and suggested fixes. Exits 1 if there are problems')
    .option('--json', 'Print JSON', false)
    .example('enxame status')
    .example("enxame status --json | jq '.problems'")
    .action(status);

  program
    .command('why')
    .description('Explain what is wrong with a service, and suggest fixes. Exits 1 if there is a problem')
    .argument('<service>', 'Service name or ID')
    .option('--json', 'Print JSON', false)
    .example('enxame why shop_web')
    .action(withFullName(why));

  program
    .command('check')
    .description('Test connectivity between nodes, and run a test container on each node. Exits 1 on failure')
    .option('--json', 'Print JSON', false)
    .example('enxame check')
    .action(check);
}
