/** The subcommands of `enxame gateway failover`. */
import { repeated, type CliCommand } from './command.js';
import { parseDuration } from './duration.js';
import { lazy } from './lazy.js';

const { removeFailover, setFailover, showFailover, testFailover } = lazy(
  () => import('../gateway/failover.js'),
);

export function addFailoverCommands(gateway: CliCommand): void {
  const failover = gateway
    .command('failover')
    .description('Keep a DNS name or a floating address on the healthy gateways');

  failover
    .command('set')
    .description(
      'Replace the settings, and publish the healthy gateways. Exits 1 if they could not be published',
    )
    .option('--dns <name>', 'Name whose A and AAAA records to replace. Can be repeated', repeated)
    .option(
      '--cloudflare-token-file <file>',
      'File with an API token for Cloudflare, or - for standard input',
    )
    .option('--command <path>', 'Program that publishes the healthy gateways. Must be on every manager')
    .option(
      '--ttl <duration>',
      'How long name servers may cache the records, up to 5m (default: 60s)',
      parseDuration,
    )
    .option('--json', 'Print JSON', false)
    .example('enxame gateway failover set --dns edge.example.com --cloudflare-token-file token')
    .example('enxame gateway failover set --command /usr/local/bin/move-floating-ip --ttl 1s')
    .action(setFailover);

  failover
    .command('status')
    .description("Show each gateway's health, and which are published")
    .option('--json', 'Print JSON', false)
    .example('enxame gateway failover status')
    .action(showFailover);

  failover
    .command('test')
    .description(
      'Check that every manager could publish the gateways, and publish them again. Exits 1 on a fault',
    )
    .option('--json', 'Print JSON', false)
    .example('enxame gateway failover test')
    .action(testFailover);

  failover
    .command('rm')
    .description('Stop following the gateways. The records stay as they are')
    .example('enxame gateway failover rm')
    .action(removeFailover);
}
