/** The subcommands of `enxame gateway` for HTTPS. */
import { configureAcme, printGatewayCa } from '../gateway/certificates.js';
import type { CliCommand } from './command.js';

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
    .option('--off', 'Stop ordering and renewing certificates')
    .example('enxame gateway acme --email ops@example.com')
    .example('enxame gateway acme --email ops@example.com --dns digitalocean --dns-credentials dns.env')
    .action(configureAcme);

  gateway
    .command('ca')
    .description("Print the gateway's CA certificate, to install on clients")
    .example('enxame gateway ca > enxame-ca.crt')
    .action(printGatewayCa);
}
