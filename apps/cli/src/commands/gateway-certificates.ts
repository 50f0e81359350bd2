/** The subcommands of `enxame gateway` for HTTPS. */
import { configureAcme, printGatewayCa } from '../gateway/certificates.js';
import type { CliCommand } from './command.js';

export function addCertificateCommands(gateway: CliCommand): void {
  gateway
    .command('acme')
    .description(
      "Get certificates from Let's Encrypt or another ACME CA, and accept its terms. Without options, show the settings",
    )
    .option('--email <address>', 'Contact address for the account')
    .option('--directory <url>', "The CA's ACME directory (default: Let's Encrypt)")
    .option('--ca <file>', "Root certificate to trust for the directory's HTTPS")
    .option('--dns <provider>', 'Use DNS-01 with this provider of lego. Wildcards need it')
    .option('--dns-credentials <file>', "File with the provider's variables, as NAME=VALUE lines")
    .option('--resolver <address>', "DNS server for checking names (default: the leader's)")
    .option('--off', 'Stop ordering and renewing certificates')
    .example('enxame gateway acme --email ops@example.com')
    .example('enxame gateway acme --email ops@example.com --dns digitalocean --dns-credentials dns.env')
    .action(configureAcme);

  gateway
    .command('ca')
    .description("Print the certificate of the cluster's gateway CA, for clients to trust")
    .example('enxame gateway ca > enxame-ca.crt')
    .action(printGatewayCa);
}
