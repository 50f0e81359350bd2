/** The subcommands of `enxame gateway` for HTTPS. */
import type { CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { configureAcme, importCertificates, printGatewayCa, retryOrders } = lazy(
  () => import('../gateway/certificates.js'),
);

export function addCertificateCommands(gateway: CliCommand): void {
  gateway
    .command('acme')
    .description(
      "Get certificates from Let's Encrypt or another ACME CA. By enabling ACME, you accept the CA's terms of service. Without options, show the settings",
    )
    .option('--email <address>', 'Contact address for the ACME account')
    .option('--directory <url>', "URL of the CA's ACME directory (default: Let's Encrypt)")
    .option('--ca <file>', 'Root certificate to trust when connecting to the ACME directory')
    .option(
      '--dns <provider>',
      'DNS provider for the DNS-01 challenge, such as digitalocean. Required for wildcard certificates. Uses the lego ACME client, which must be installed on every manager',
    )
    .option(
      '--dns-credentials <file>',
      "File with the DNS provider's environment variables, as NAME=VALUE lines",
    )
    .option(
      '--resolver <address>',
      "DNS server to use when ordering certificates (default: each manager's system DNS server)",
    )
    .option('--eab-kid <id>', 'Key ID for a CA that requires external account binding, such as ZeroSSL')
    .option('--eab-hmac-key <key>', 'HMAC key for external account binding')
    .option('-y, --yes', 'Do not ask before a CA that browsers may not trust replaces valid certificates')
    .option('--off', 'Stop ordering and renewing certificates')
    .example('enxame gateway acme --email ops@example.com')
    .example('enxame gateway acme --email ops@example.com --dns digitalocean --dns-credentials dns.env')
    .action(configureAcme);

  gateway
    .command('retry')
    .description('Retry failed certificate orders now')
    .argument('[host]', 'Host name to retry (default: all that have failed)')
    .example('enxame gateway retry shop.example.com')
    .action(retryOrders);

  gateway
    .command('import-certificates')
    .description("Take over Traefik's certificates, and serve them until they are renewed")
    .argument('<file>', "Traefik's acme.json, or - for standard input")
    .example('enxame gateway import-certificates acme.json')
    .action(importCertificates);

  gateway
    .command('ca')
    .description("Print the gateway's CA certificate, to install on clients")
    .argument('[domains...]', 'Make the certificate valid only for these domains and the names below them')
    .example('enxame gateway ca localhost internal > enxame-ca.crt')
    .action(printGatewayCa);
}
