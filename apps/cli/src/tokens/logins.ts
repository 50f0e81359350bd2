/** `enxame sso` and `enxame trust`. */
import type { Operations } from '#libs/api-client';
import { decodeText } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import { apiClient } from '../api.js';
import { aligned } from '../output.js';
import { printJson } from '../print-json.js';
import { readFileOf, UserError } from '../user-error.js';
import { describeRights, rightsOf, type RightsOptions } from './tokens.js';

type Logins = Operations['getLogins']['response'];

interface EnableOptions {
  issuer: string;
  clientId: string;
  clientSecretFile?: string;
  host: string;
  scope?: string;
  groupsClaim?: string;
  ca?: string;
}

interface RuleOptions extends RightsOptions {
  githubRepositoryId?: string;
  gitlabProjectId?: string;
  issuer?: string;
  ref?: string;
  claim?: string[];
  ca?: string;
}

const textOf = (file: string | undefined): string | undefined =>
  file === undefined ? undefined : decodeText(readFileOf(file)).trim();

export async function enableSso({ clientSecretFile: file, ca, ...settings }: EnableOptions): Promise<void> {
  const clientSecret = file === '-' ? decodeText(await buffer(process.stdin)).trim() : textOf(file);
  printSso(
    await apiClient().call('setLoginProvider', { body: { ...settings, clientSecret, ca: textOf(ca) } }),
  );
}

export async function disableSso(): Promise<void> {
  await apiClient().call('removeLoginProvider');
  console.log(
    'People can no longer log in through the provider, and sites with the label enxame.http.login admit nobody.',
  );
}

export async function showSso({ json }: { json: boolean }): Promise<void> {
  const logins = await apiClient().call('getLogins');
  return json ? printJson(logins) : printSso(logins);
}

function printSso({ issuer, clientId = '', host, grants, caFingerprint }: Logins): void {
  if (issuer === undefined)
    return console.log('People have no provider for logins. See "enxame sso enable --help".');
  const settings = [
    ['Issuer:', issuer],
    ['Client:', clientId],
    ['Dashboard:', `https://${host}`],
    ['Return address:', `https://${host}/login/callback`],
    ['CA fingerprint:', caFingerprint],
  ];
  const rows = grants.map(({ who, role, stacks }) => [who, role, stacks?.join(',') ?? 'all']);
  const table =
    rows.length > 0
      ? aligned([['WHO', 'ROLE', 'STACKS'], ...rows])
      : ['Nobody has a grant yet. To add one: enxame sso grant group:NAME --role viewer'];
  console.log([...aligned(settings), '', ...table].join('\n'));
}

export async function grant(who: string, options: RightsOptions): Promise<void> {
  await apiClient().call('setGrant', { body: { who, ...rightsOf(options) } });
  console.log(`${who} has this role from the next login on.`);
}

export async function revoke(who: string): Promise<void> {
  await apiClient().call('removeGrant', { query: { who } });
  console.log(`The grant for ${who} is removed, with the tokens that came from it.`);
}

export async function addRule(name: string, options: RuleOptions): Promise<void> {
  const { githubRepositoryId: repository_id, gitlabProjectId: project_id, ref } = options;
  const issuer =
    options.issuer ??
    (repository_id ? 'https://token.actions.githubusercontent.com' : project_id && 'https://gitlab.com');
  if (!issuer) throw new UserError('give --github-repository-id, --gitlab-project-id or --issuer');
  if (![repository_id, project_id].every((id) => /^\d+$/.test(id ?? '0')))
    throw new UserError(
      'the ID of a repository or project is a number, which stays the same if it is renamed',
    );
  if (ref !== undefined && (repository_id ?? project_id) && !/^(refs\/|\*$)/.test(ref))
    throw new UserError(`invalid --ref: give the whole name, such as refs/heads/${ref}`);
  const given = (options.claim ?? []).map((text) => /^([^=]+)=(.*)$/s.exec(text)?.slice(1) ?? [text, '']);
  // For GitLab, use `ref_path`, because its `ref` does not tell a branch from a tag.
  const named = Object.entries({ repository_id, project_id, [project_id ? 'ref_path' : 'ref']: ref }).filter(
    ([, value]) => value !== undefined,
  );
  const claims = Object.fromEntries([...given, ...named]) as Record<string, string>;
  const body = { name, issuer, claims, ca: textOf(options.ca), ...rightsOf(options) };
  const {
    rules,
    url = 'https://MANAGER:7443',
    caFingerprint,
    audience,
  } = await apiClient().call('addTrustRule', { body });
  console.log(
    [
      `Added trust rule ${name} (${describeRights(rules.find((rule) => rule.name === name)!)}). In the job, run:`,
      '',
      `  enxame login ${url} --oidc --fingerprint ${caFingerprint}`,
      '',
      repository_id
        ? 'The job needs the permission "id-token: write".'
        : `The job needs a token with the audience ${audience} in ENXAME_OIDC_TOKEN.`,
    ].join('\n'),
  );
}

export async function listRules({ json }: { json: boolean }): Promise<void> {
  const { rules, audience } = await apiClient().call('getLogins');
  if (json) return printJson({ rules, audience });
  const rows = rules.map(({ name, role, stacks, issuer, claims }) => [
    name,
    role,
    stacks?.join(',') ?? 'all',
    issuer,
    Object.entries(claims)
      .map((claim) => claim.join('='))
      .join(' '),
  ]);
  console.log(
    [...aligned([['NAME', 'ROLE', 'STACKS', 'ISSUER', 'CLAIMS'], ...rows]), '', `Audience: ${audience}`].join(
      '\n',
    ),
  );
}

export async function removeRule(name: string): Promise<void> {
  await apiClient().call('removeTrustRule', { params: { name } });
  console.log(`Trust rule ${name} is removed, with the tokens that came from it.`);
}
