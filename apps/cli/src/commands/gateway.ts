/** Commands for the HTTPS gateway. */
import { repeated, type CliCommand } from './command.js';
import { addCertificateCommands } from './gateway-certificates.js';
import { addFailoverCommands } from './gateway-failover.js';
import { lazy } from './lazy.js';

const { disableGateway, enableGateway, listRoutes, showGateway } = lazy(() => import('../gateway/routes.js'));
const { showOrChangeTraefik } = lazy(() => import('../gateway/traefik.js'));

export function addGatewayCommands(program: CliCommand): void {
  program
    .command('routes')
    .description("List the gateway's routes with their services, certificates and errors")
    .argument('[service]', "List only this service's routes")
    .option('--json', 'Print JSON', false)
    .example('enxame routes')
    .action(listRoutes);

  const gateway = program.command('gateway').description('Configure the HTTPS gateway');

  gateway
    .command('enable')
    .description('Enable the gateway and change its settings. Omitted settings keep their values')
    .option(
      '--traefik-labels',
      "Serve the routes defined by services' Traefik labels, and copy the options that they need from Traefik's service",
    )
    .option('--no-traefik-labels', 'Ignore Traefik labels')
    .option(
      '--traefik-config <path>',
      "Also read this YAML, TOML or htpasswd file of Traefik's, or a directory. Can be repeated",
      repeated,
    )
    .option(
      '--traefik-service <name>',
      "Read Traefik's options from this service, instead of finding it by its image",
    )
    .option('--dry-run', 'Show which Traefik routers would work, and change nothing')
    .option(
      '--force',
      "Go on even if a site could lose its protection, or Traefik labels reach outside a limited token's stacks",
    )
    .option(
      '--trusted-peers <ranges>',
      'Trust X-Forwarded-* headers from these comma-separated addresses and CIDR ranges. Use "none" to clear the list',
      (text: string, earlier: string[] = []) => [
        ...earlier,
        ...text.split(/[\s,]+/).filter((each) => each && each !== 'none'),
      ],
    )
    .option('--proxy-protocol', 'Expect a PROXY protocol header from the --trusted-peers addresses')
    .option('--no-proxy-protocol', 'Do not expect a PROXY protocol header')
    .option('--access-log', 'Log a JSON line for each request')
    .option('--no-access-log', 'Do not log requests')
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

  gateway
    .command('traefik')
    .description("Show or change the options copied from Traefik's configuration")
    .option('--set <option=value>', 'Add or replace an option. Can be repeated', repeated)
    .option('--unset <option>', 'Remove an option and all options below it. Can be repeated', repeated)
    .option('--json', 'Print JSON', false)
    .example('enxame gateway traefik')
    .example('enxame gateway traefik --set entryPoints.websecure.http.middlewares=office@file')
    .action(showOrChangeTraefik);

  addCertificateCommands(gateway);
  addFailoverCommands(gateway);
}
