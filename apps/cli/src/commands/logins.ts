/** Commands for logins through OpenID Connect. */
import { Option } from 'commander';
import { repeated, type CliCommand } from './command.js';
import { lazy } from './lazy.js';

const { addRule, disableSso, enableSso, grant, listRules, removeRule, revoke, showSso } = lazy(
  () => import('../tokens/logins.js'),
);

export const roles = ['viewer', 'operator', 'deployer', 'admin'];
export function withRightsOptions(command: CliCommand): CliCommand {
  return command
    .addOption(
      new Option('--role <role>', 'Role. Required, except that --previews-of means deployer').choices(roles),
    )
    .option('--stack <name>', 'Limit access to this stack; repeatable', repeated)
    .option('--previews-of <project>', "Limit access to this project's previews; repeatable", repeated);
}

export function addLoginCommands(program: CliCommand): void {
  const sso = program.command('sso').description('Let people log in through an OpenID Connect provider');

  sso
    .command('enable')
    .description("Set the provider, and serve the dashboard at a host name. Ends people's present logins")
    .requiredOption('--issuer <url>', "The provider's issuer URL")
    .requiredOption('--client-id <id>', 'ID of the client that you have registered there')
    .option(
      '--client-secret-file <file>',
      "File with the client's secret, or - for standard input (default: a public client)",
    )
    .requiredOption('--host <name>', 'Host name for the dashboard, which points at your gateways')
    .option(
      '--scope <scopes>',
      'Scopes to ask for (default: "openid email profile", and groups if the provider has it)',
    )
    .option('--groups-claim <name>', "Claim with a person's groups (default: groups)")
    .option('--ca <file>', "CA of the provider's certificate (default: the system's CAs)")
    .example(
      'enxame sso enable --issuer https://id.example.com --client-id enxame --client-secret-file secret --host admin.example.com',
    )
    .action(enableSso);

  sso
    .command('disable')
    .description("End people's logins through the provider")
    .example('enxame sso disable')
    .action(disableSso);

  sso
    .command('status')
    .description('Show the provider and the grants')
    .option('--json', 'Print JSON', false)
    .example('enxame sso status')
    .action(showSso);

  withRightsOptions(sso.command('grant'))
    .description('Give a group or a user a role, or replace theirs')
    .argument('<who>', 'group:NAME or user:MAIL')
    .example('enxame sso grant group:ops --role admin')
    .example('enxame sso grant user:anna@example.com --role deployer --stack shop')
    .action(grant);

  sso
    .command('revoke')
    .description('Remove a grant, and end the logins that came from it')
    .argument('<who>', 'group:NAME or user:MAIL')
    .example('enxame sso revoke user:anna@example.com')
    .action(revoke);

  const trust = program.command('trust').description('Let pipelines log in without a secret');

  withRightsOptions(trust.command('add'))
    .description('Give the jobs of a repository a role')
    .argument('<name>', 'Name of the rule')
    .option('--github-repository-id <id>', 'Number of a repository on GitHub')
    .addOption(
      new Option('--gitlab-project-id <id>', 'Number of a project on GitLab').conflicts('githubRepositoryId'),
    )
    .option('--ref <ref>', 'Branch or tag, such as refs/heads/main or refs/tags/v*')
    .option('--issuer <url>', "Issuer of the jobs' tokens, if it is not github.com or gitlab.com")
    .option('--claim <name=value>', "Another value that a job's token must have; repeatable", repeated)
    .option('--ca <file>', "CA of the issuer's certificate (default: the system's CAs)")
    .example(
      'enxame trust add shop-ci --github-repository-id 123 --ref refs/heads/main --role deployer --stack shop',
    )
    .action(addRule);

  trust
    .command('ls')
    .description('List the trust rules')
    .option('--json', 'Print JSON', false)
    .example('enxame trust ls')
    .action(listRules);

  trust
    .command('rm')
    .description('Remove a trust rule, and end the logins that came from it')
    .argument('<name>', 'Name of the rule')
    .example('enxame trust rm shop-ci')
    .action(removeRule);
}
