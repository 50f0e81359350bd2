/**
 * What managers, agents and HAProxy agree on for a site with a login. A visitor's cookie is first a random secret. After the
 * login it is `SECRET~EXPIRY~USER~GROUPS~TICKET`. The ticket is a JWT from a manager, which names the secret's hash, so it
 * is useless in any other browser. The fields before it repeat its claims for HAProxy.
 */

/** The prefix keeps other hosts and plain HTTP from setting it. */
export const siteCookie = '__Host-enxame-login';
/** Carries the cookie to the agent, which must judge the very value that HAProxy then uses. */
export const siteCookieHeader = 'x-enxame-login';
/** The query parameter with which a ticket comes back to the site. It is the last one. */
export const ticketParameter = 'enxame-ticket';
export const siteLoginPath = '/login/site';
export const ticketAlgorithm = 'Ed25519';

export interface TicketClaims {
  /** The site's host name. */
  aud: string;
  /** The user's verified mail address, or `id:SUBJECT`. */
  sub: string;
  groups: string[];
  /** The SHA-256 of the browser's secret, in base64url. */
  browser: string;
  exp: number;
}

/** The `group:` and `user:` names that a person has. */
export const principalsOf = ({ sub, groups }: Pick<TicketClaims, 'sub' | 'groups'>): string[] => [
  ...(sub.startsWith('id:') ? [] : [`user:${sub}`]),
  ...groups.map((group) => `group:${group}`),
];
