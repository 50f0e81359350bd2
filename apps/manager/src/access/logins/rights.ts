/** Who gets which rights: rules 2 to 5 of docs/operate/logins.md. Pure. */
import type { TicketClaims } from '#libs/gateway';
import { allPreviewsOf, invalidArgument } from '#libs/model';
import { roles } from '../../api/routing/access.js';
import type { Rights, TrustRule } from './login-tables.js';

type Claims = Readonly<Record<string, unknown>>;
type Rule = Pick<TrustRule, 'claims' | 'stacks'>;
export type Person = Pick<TicketClaims, 'sub' | 'groups'>;

/** Undefined if nothing has matched. */
export function rightsFrom(
  matching: readonly (Rights & { id: string })[],
): (Rights & { grantedBy: string[] }) | undefined {
  const role = roles.findLast((each) => matching.some((row) => row.role === each));
  const best = matching.filter((row) => row.role === role);
  const stacks = best.every((row) => row.stacks)
    ? [...new Set(best.flatMap((row) => row.stacks!))]
    : undefined;
  return role && { role, stacks, grantedBy: best.map(({ id }) => id) };
}

export function personOf(claims: Claims, groupsClaim: string): Person {
  const { sub, email, email_verified: isVerified, [groupsClaim]: groups = [] } = claims;
  // Accept only ASCII, because two other addresses can have the same lower case. Compare the flag as text, which some
  // providers send.
  const hasMail =
    typeof email === 'string' &&
    /^(?!id:)[!-~]{1,100}@[!-~]{1,100}$/i.test(email) &&
    String(isVerified) === 'true';
  return {
    sub: hasMail ? email.toLowerCase() : `id:${encodeURIComponent(String(sub))}`,
    groups: [groups]
      .flat()
      .filter((each): each is string => typeof each === 'string' && /^[^,\p{C}]+$/u.test(each)),
  };
}

const identifyingClaims = ['repository_id', 'project_id', 'repository', 'project_path', 'sub'];
const refClaims = ['ref', 'ref_path'];
/**
 * The allowed events, by the claim that names them. Other events are refused, because some, such as
 * `pull_request_target`, let a stranger run a job on the main branch.
 */
const events: Readonly<Record<string, { production: string[]; pullRequest: string }>> = {
  event_name: {
    production: ['push', 'release', 'schedule', 'workflow_dispatch'],
    pullRequest: 'pull_request',
  },
  pipeline_source: {
    production: ['push', 'web', 'schedule', 'api', 'trigger'],
    pullRequest: 'merge_request_event',
  },
};

const isForPreviews = ({ stacks }: Rule): boolean =>
  stacks?.every((stack) => stack.endsWith(allPreviewsOf(''))) === true;

export function checkRule(rule: Rule): void {
  const names = Object.keys(rule.claims);
  if (!names.some((name) => identifyingClaims.includes(name)))
    throw invalidArgument(
      `a rule must identify the repository, or anybody's pipeline would match it. Give one of these claims: ${identifyingClaims.join(', ')}`,
    );
  const [open] =
    Object.entries(rule.claims).find(
      ([name, value]) =>
        value === '' || (refClaims.includes(name) ? value.slice(0, -1) : value).includes('*'),
    ) ?? [];
  if (open !== undefined)
    throw invalidArgument(`invalid claim ${open}: it needs a value, and only a ref may end in *`);
  if (!isForPreviews(rule) && !names.some((name) => [...refClaims, 'sub'].includes(name)))
    throw invalidArgument(
      'a rule for more than previews needs --ref, such as refs/heads/main. Otherwise a push to any branch would match it',
    );
}

/** Returns the name of a claim that keeps the rule from admitting the job, or undefined if it is admitted. */
export function mismatchOf(rule: Rule, claims: Claims): string | undefined {
  for (const [name, wanted] of Object.entries(rule.claims)) {
    const value = ['string', 'number', 'boolean'].includes(typeof claims[name])
      ? String(claims[name])
      : undefined;
    if (!(wanted.endsWith('*') ? value?.startsWith(wanted.slice(0, -1)) : value === wanted)) return name;
  }
  return Object.entries(events).find(
    ([name, { production, pullRequest }]) =>
      name in claims &&
      !production.includes(String(claims[name])) &&
      !(isForPreviews(rule) && claims[name] === pullRequest),
  )?.[0];
}
