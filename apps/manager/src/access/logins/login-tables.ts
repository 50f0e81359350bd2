/** What the cluster stores about logins. The leader loads this file before NestJS. */
import { FeatureTable, type ClusterView, type ObjectMeta } from '#libs/model';
import type { Role } from '../../api/routing/index.js';

export interface Issuer {
  issuer: string;
  /** Trusted instead of the machine's CAs. */
  caPem?: string | undefined;
}

export interface ProviderSettings extends Issuer {
  clientId: string;
  /** The API never returns it. */
  clientSecret?: string | undefined;
  scope?: string | undefined;
  groupsClaim: string;
  /** The dashboard's host name, to which the provider sends people back. */
  host: string;
}

export interface LoginProvider extends ObjectMeta, ProviderSettings {
  id: string;
  /** JWKs in JSON. They sign the tickets for sites, and gateways get the public one. */
  privateKey: string;
  publicKey: string;
  /** Encrypts the cookie of a login in progress, in base64url. */
  cookieKey: string;
}

export const providerId = 'provider';
export const loginProviders = new FeatureTable<LoginProvider>({
  name: 'logins/provider',
});
export const providerOf = (view: ClusterView) => loginProviders.rows(view).get(providerId);

/** The name that gateways expect in a manager's certificate. Only the cluster's CA issues it. */
export const managerName = 'manager.enxame.internal';

export interface Rights {
  role: Role;
  stacks?: string[] | undefined;
}

export interface Grant extends ObjectMeta, Rights {
  /** `group:NAME` or `user:MAIL`. */
  id: string;
}

export const grants = new FeatureTable<Grant>({
  name: 'logins/grant',
});

export interface TrustRule extends ObjectMeta, Issuer, Rights {
  /** Its name, which has no colon, so it differs from every grant's ID. */
  id: string;
  claims: Record<string, string>;
}

export const trustRules = new FeatureTable<TrustRule>({
  name: 'logins/rule',
});

/** A job's token that has been exchanged. The ID is a hash of it. */
export interface UsedJobToken extends ObjectMeta {
  id: string;
  expiresAtMs: number;
}

export const usedJobTokens = new FeatureTable<UsedJobToken>({ name: 'logins/used-token', isStatus: true });

export const hasLogins = (view: ClusterView): boolean =>
  providerOf(view) !== undefined || trustRules.rows(view).size > 0;
