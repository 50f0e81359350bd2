/** Commands for the dashboard, API tokens, logging in with one, and the audit log. */
import { Option } from 'commander';
import { parseDuration } from './duration.js';
import { wholeNumber, type CliCommand } from './command.js';
import { lazy } from './lazy.js';
import { addLoginCommands, roles, withRightsOptions } from './logins.js';

const { createToken, listTokens, removeTokens } = lazy(() => import('../tokens/tokens.js'));
const { showAudit } = lazy(() => import('../tokens/audit.js'));
const { printDashboardLink } = lazy(() => import('../tokens/dashboard.js'));
const { login } = lazy(() => import('../tokens/login.js'));

export function addTokenCommands(program: CliCommand): void {
  program
    .command('dashboard')
    .description('Print a single-use login link for the dashboard. The link expires in ten minutes')
    .addOption(new Option('--role <role>', 'Role of the dashboard session').choices(roles).default('admin'))
    .option('-q, --quiet', 'Print only the link', false)
    .example('enxame dashboard')
    .example('enxame dashboard --role viewer')
    .action(printDashboardLink);

  const token = program.command('token').description('Manage API tokens for people and CI jobs');

  withRightsOptions(token.command('create'))
    .argument('<name>', 'Name of the new token')
    .description(
      'Create an API token, which is shown only once. Once a token exists, all managers serve the API on port 7443',
    )
    .option('--expires <duration>', 'Lifetime, such as 12h or 90d (default: never expires)', parseDuration)
    .option('-q, --quiet', 'Print only the token', false)
    .example('enxame token create shop-ci --role deployer --stack shop --expires 90d')
    .action(createToken);

  token
    .command('ls')
    .description('List API tokens')
    .option('--json', 'Print JSON', false)
    .example('enxame token ls')
    .action(listTokens);

  token
    .command('rm')
    .argument('<names...>', 'Names of the tokens to remove')
    .description('Remove API tokens and disconnect their clients')
    .example('enxame token rm shop-ci')
    .action(removeTokens);

  program
    .command('login')
    .argument('<url>', 'Address of any manager, as https://HOST:7443')
    .description(
      'Create a Docker context for a cluster and switch to it. Reads an API token from ENXAME_TOKEN or stdin',
    )
    .option('--name <name>', 'Docker context name (default: enxame-HOST)')
    .option(
      '--fingerprint <sha256>',
      "Fingerprint of the cluster's CA (default: the fingerprint in the token)",
    )
    .addOption(
      new Option('--ca <file>', 'Verify the manager with this CA instead of a fingerprint').conflicts(
        'fingerprint',
      ),
    )
    .option('--sso', "Log in through the cluster's provider, with a browser")
    .addOption(
      new Option(
        '--oidc',
        "Log in with this pipeline job's own token, from GitHub or from ENXAME_OIDC_TOKEN",
      ).conflicts('sso'),
    )
    .option('--no-use', 'Create the Docker context without switching to it')
    .example('enxame login https://manager.example.com:7443')
    .example('enxame login https://10.0.1.11:7443 --name production < token.txt')
    .example('enxame login admin.example.com --sso')
    .action(login);

  addLoginCommands(program);

  program
    .command('audit')
    .description('Show the audit log of changes and refused requests, oldest first')
    .option('--token <name>', 'Show only requests made with this token')
    .option('-n, --last <count>', 'Number of entries to show', wholeNumber, 50)
    .option('--json', 'Print JSON', false)
    .example('enxame audit --token shop-ci')
    .action(showAudit);
}
