/**
 * What the cluster stores for HTTPS. The rows hold private keys, so no table declares events, and the API presents them field by
 * field. Like secrets, they are encrypted on disk with the Raft log.
 */
import type { AcmeAccount } from '#libs/acme';
import {
  FeatureTable,
  type CertificateIssuer,
  type Challenge,
  type ClusterView,
  type ObjectMeta,
} from '#libs/model';
import type { SiteCertificate } from '#libs/pki';

export type ChallengeType = Challenge['type'] | 'dns-01';

/**
 * The gateway's CA. It is separate from the nodes' CA, so that a browser that trusts it does not trust nodes. Written
 * by the certificate loop.
 */
export interface GatewayCa extends ObjectMeta {
  id: 'ca';
  certificatePem: string;
  keyPem: string;
}

/** Set by the user. The row exists while ACME is on. */
export interface AcmeSettings extends ObjectMeta, AcmeAccount {
  id: 'acme';
  /** The DNS server for checking that names resolve. Defaults to the machine's resolver. */
  resolver?: string;
  dns?: { provider: string; credentials: Record<string, string> };
  /** Absent in settings that were saved in format 3: clients of names such as `db.internal` may trust only the gateway CA. */
  ordersPrivateNames?: true;
}

/** Written by the certificate loop, by its ACME orders, and by imports. */
export interface Certificate extends ObjectMeta, SiteCertificate {
  id: string;
  issuer: CertificateIssuer;
  /**
   * The names that gateways serve this certificate for. An ACME certificate is kept even without names, in case its
   * route comes back.
   */
  names: string[];
  acme?: {
    name: string;
    directory: string;
    /** The challenge type that succeeded. It is tried first next time. */
    challengeType: ChallengeType;
    renewAtMs: number;
    /** When to ask for renewal information. Absent if the CA offers none. */
    checkAtMs?: number;
  };
}

/**
 * Exists while a name's order is in progress or after it failed, so that a new leader can continue. Written by the ACME
 * orders.
 */
export interface Order extends ObjectMeta {
  /** The host name. */
  id: string;
  /** The version of the ACME settings. A change of settings triggers a fresh attempt. */
  settingsVersion: number;
  pending?: { url: string; keyPem: string; challengeType: Challenge['type'] } | undefined;
  challenge?: Challenge | undefined;
  error?: string | undefined;
  /**
   * The name's addresses at its recent failed validations, with each set joined into one string. Absent if a change of
   * address would not help.
   */
  failedAddresses?: string[] | undefined;
  /** Failed attempts in a row. Without DNS-01, a name that does not resolve is not attempted. */
  failures?: number;
  retryAtMs?: number;
}

/** Why a name lacks the right certificate, in cases that no order could fix. Written by the certificate loop. */
export interface NameProblem extends ObjectMeta {
  /** The host name. */
  id: string;
  error: string;
}

export const caTable = new FeatureTable<GatewayCa>({ name: 'certificates/ca' });
export const acmeTable = new FeatureTable<AcmeSettings>({ name: 'certificates/account' });
export const certificateTable = new FeatureTable<Certificate, 'acmeName'>({
  name: 'certificates/certificate',
  unique: { acmeName: ({ acme }) => acme?.name },
});
export const orderTable = new FeatureTable<Order>({ name: 'certificates/order', isStatus: true });
export const problemTable = new FeatureTable<NameProblem>({ name: 'certificates/problem', isStatus: true });

export const gatewayCaOf = (view: ClusterView): Readonly<GatewayCa> | undefined =>
  caTable.rows(view).get('ca');
export const acmeSettingsOf = (view: ClusterView): Readonly<AcmeSettings> | undefined =>
  acmeTable.rows(view).get('acme');
