/** The command that evens tasks out over the nodes. */
import { Option } from 'commander';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { rebalance } = lazy(() => import('../rebalance/rebalance.js'));

export function addRebalanceCommand(program: CliCommand): void {
  program
    .command('rebalance')
    .description('Spread replicas evenly over the nodes, one task at a time. Exits 1 if a move fails')
    .option('--dry-run', 'Show which tasks would move, without moving them', false)
    .addOption(
      new Option('--auto <setting>', 'Turn automatic rebalancing on or off')
        .choices(['on', 'off'])
        .conflicts('dryRun'),
    )
    .option('--json', 'Print JSON', false)
    .example('enxame rebalance --dry-run')
    .example('enxame rebalance --auto on')
    .action(rebalance);
}
