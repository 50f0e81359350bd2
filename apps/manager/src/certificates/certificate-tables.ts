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

/** Writer: the certificate loop. Separate from the nodes' CA, so that trusting it in a browser says nothing about nodes. */
export interface GatewayCa extends ObjectMeta {
  id: 'ca';
  certificatePem: string;
  keyPem: string;
}

/** Writer: user. The row exists while ACME is on. */
export interface AcmeSettings extends ObjectMeta, AcmeAccount {
  id: 'acme';
  /** The DNS server for checking that names resolve. Absent: the machine's. */
  resolver?: string;
  dns?: { provider: string; credentials: Record<string, string> };
  /** Absent in settings from before 0.5.0: clients of names such as `db.internal` may trust only the gateway CA. */
  ordersPrivateNames?: true;
}

/** Writer: the certificate loop, its orders, and imports. */
export interface Certificate extends ObjectMeta, SiteCertificate {
  id: string;
  issuer: CertificateIssuer;
  /** The names that gateways serve it for. An ACME certificate is kept without any, in case its route comes back. */
  names: string[];
  acme?: {
    name: string;
    directory: string;
    /** What worked, to be tried first next time. */
    challengeType: ChallengeType;
    renewAtMs: number;
    /** When to ask for renewal information. Absent: the CA offers none. */
    checkAtMs?: number;
  };
}

/** Writer: orders. Exists while a name's order is under way or after it failed, so that a new leader can continue. */
export interface Order extends ObjectMeta {
  /** The host name. */
  id: string;
  /** The version of the settings. Other settings deserve a fresh attempt. */
  settingsVersion: number;
  pending?: { url: string; keyPem: string; challengeType: Challenge['type'] } | undefined;
  challenge?: Challenge | undefined;
  error?: string | undefined;
  /** The name's addresses at its recent failed validations, each set as one text. Absent: other addresses would not help. */
  failedAddresses?: string[] | undefined;
  /** Failed attempts in a row. A name that does not resolve is not attempted. */
  failures?: number;
  retryAtMs?: number;
}

/** Writer: the certificate loop. Why a name lacks the certificate that it should have, where no order could help. */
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
