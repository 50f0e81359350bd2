/** The command that shows what the autoscaler sees and does. */
import { withFullName } from '../service-name.js';
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { showAutoscaling } = lazy(() => import('../autoscaling/autoscale.js'));

export function addAutoscaleCommand(program: CliCommand): void {
  program
    .command('autoscale')
    .description(
      'List autoscaled services and their load. If you name a service, also show its recent scaling changes',
    )
    .argument('[service]', 'Service name or ID')
    .option('--json', 'Print JSON', false)
    .example('enxame autoscale')
    .example('enxame autoscale shop_web')
    .action(withFullName(showAutoscaling));
}
