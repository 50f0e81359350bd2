/**
 * The items that the leader sends to gateways, so that every gateway can serve every name over HTTPS and answer every
 * ACME challenge.
 */
import type { FeatureItem } from './assignment.js';

/** The cluster's gateway CA, an ACME CA, or the user's own certificate from a secret. */
export const certificateIssuers = ['cluster', 'acme', 'secret'] as const;
export type CertificateIssuer = (typeof certificateIssuers)[number];

/** The item for clients that ask for an unknown name, or for none. */
export const defaultCertificateId = 'default';

/**
 * Only the default item is ever updated. Any other is replaced by an item with a new ID, so a name may briefly be in
 * two items.
 */
export interface CertificateItem extends FeatureItem {
  kind: 'certificates/certificate';
  /** Safe as a file name. */
  id: string;
  /** The host names and wildcards to serve it for. */
  names: string[];
  issuer: CertificateIssuer;
  /** The chain, then the key, without empty lines. It fits into one command of HAProxy. */
  pem: string;
}

export type Challenge =
  | { type: 'http-01'; token: string; keyAuthorization: string }
  /** `pem` is the certificate of RFC 8737, then its key. */
  | { type: 'tls-alpn-01'; pem: string };

/** Exists while the CA validates the host name in `id`. */
export type ChallengeItem = FeatureItem & { kind: 'certificates/challenge' } & Challenge;

export const httpChallengePath = '/.well-known/acme-challenge/';
export const tlsChallengeProtocol = 'acme-tls/1';
