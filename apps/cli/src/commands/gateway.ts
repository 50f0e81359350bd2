/** Commands for the HTTPS gateway. */
import { disableGateway, enableGateway, listRoutes, showGateway } from '../gateway/routes.js';
import type { CliCommand } from './command.js';
import { addCertificateCommands } from './gateway-certificates.js';

export function addGatewayCommands(program: CliCommand): void {
  program
    .command('routes')
    .description("List the gateway's routes with their services, certificates and errors")
    .argument('[service]', 'Only the routes of this service')
    .option('--json', 'Print JSON', false)
    .example('enxame routes')
    .action(listRoutes);

  const gateway = program.command('gateway').description('Configure the HTTPS gateway');

  gateway
    .command('enable')
    .description('Enable the gateway and change its settings. Settings that you leave out stay as they are')
    .option('--traefik-labels', "Serve the routes in services' Traefik labels")
    .option('--no-traefik-labels', 'Ignore Traefik labels')
    .option(
      '--trusted-peers <ranges>',
      'Believe the X-Forwarded-* headers of these addresses and CIDR ranges, separated by commas, or "none"',
      (text: string, earlier: string[] = []) => [
        ...earlier,
        ...text.split(/[\s,]+/).filter((each) => each && each !== 'none'),
      ],
    )
    .option('--proxy-protocol', 'Expect a PROXY protocol header from trusted peers')
    .option('--no-proxy-protocol', 'Expect no PROXY protocol header')
    .option('--access-log', 'Log a JSON line for each request')
    .option('--no-access-log', 'Log no requests')
    .option('--json', 'Print JSON', false)
    .example('enxame gateway enable --traefik-labels')
    .example('enxame gateway enable --trusted-peers 10.0.0.0/24 --proxy-protocol')
    .action(enableGateway);

  gateway
    .command('disable')
    .description('Stop serving all routes, and close ports 80 and 443')
    .option('--json', 'Print JSON', false)
    .example('enxame gateway disable')
    .action(disableGateway);

  gateway
    .command('status')
    .description("Show the gateway's settings and nodes")
    .option('--json', 'Print JSON', false)
    .example('enxame gateway status')
    .action(showGateway);

  addCertificateCommands(gateway);
}
