/** The gateway's assignment from the cluster. It is plain data, so that it can be saved for the next agent. */
import { type EndpointsItem, type FailoverItem, type GatewayItem, type RoutesItem } from '#libs/gateway';
import type { CertificateItem, ChallengeItem, NodeId } from '#libs/model';

export const gatewayPorts = { http: 80, https: 443 } as const;

export interface GatewayAssignment {
  /** This node's ID. May be absent in a saved assignment. */
  nodeId?: NodeId;
  settings: GatewayItem;
  failover?: FailoverItem;
  routes: RoutesItem[];
  endpoints: EndpointsItem[];
  certificates: CertificateItem[];
  challenges: ChallengeItem[];
  /** Services that publish one of the gateway's ports on this node. */
  publishers: { port: number; service: string }[];
  /** The cluster is a rehearsal, which must not ask auth servers outside it. */
  blocksOutside?: true;
}
