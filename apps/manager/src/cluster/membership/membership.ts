/**
 * Node membership: creates a new cluster, admits nodes by join token, and signs their certificates. The root CA's key
 * is in the store, so any manager can do this, after catching up with the latest state.
 */
import type { Log } from '#libs/log';
import {
  EnxameError,
  historyOf,
  invalidArgument,
  managerRefusal,
  nodeRefusal,
  objectIdFromBytes,
  supportedFeatures,
  type Cluster,
  type ClusterHistory,
  type ClusterId,
  type ClusterStore,
  type Node,
  type NodeConfig,
  type NodeId,
} from '#libs/model';
import { promotions } from '#libs/orchestrator';
import {
  certifyNode,
  checkCertificateRequest,
  createRootCa,
  ExternalSigner,
  holderOfEarlyCertificate,
  makeJoinToken,
  parseJoinToken,
  roleOfToken,
  type CertifiedIdentity,
  type CheckedRequest,
  type NodeIdentity,
} from '#libs/pki';
import type { ServerTls } from '#libs/rpc';
import type { Clock } from '../../timing/clock.js';
import type { Random } from '../random.js';
import { bootstrapChanges, type NewNodeFacts } from './bootstrap.js';
import { NewNodes } from './new-nodes.js';
import {
  checkAddress,
  checkLinkKey,
  checkPort,
  isLinkKeyTaken,
  requireEncryptedLinks,
  requireOwnAddresses,
} from './node-claims.js';
import { OwnCertificate } from './own-certificate.js';
import { roleOf } from './role.js';

export interface MembershipOptions {
  store: ClusterStore;
  config: NodeConfig;
  /** This manager's Raft ID, by which it finds its own node in the store. */
  raftId: string;
  /** The identity that the agent has on disk. Absent while the node is creating a new cluster. */
  nodeIdentity?: NodeIdentity;
  /** Resolves once the store contains every write acknowledged before the call. */
  current(): Promise<unknown>;
  clock: Clock;
  random: Random;
  log: Log;
  /** How long external CAs may take to sign. */
  signerWaitMs?: number;
  /** How often to check whether this manager's certificate is due for renewal. */
  renewalLookIntervalMs?: number;
}

export interface IssuedCertificate {
  nodeId: NodeId;
  clusterId: ClusterId;
  certificatePem: string;
  rootCertificatePem: string;
}

const hostnameLengthMax = 253;

export class Membership {
  readonly #options: MembershipOptions;
  readonly #own: OwnCertificate;
  readonly #signer: ExternalSigner;
  #identity: CertifiedIdentity | undefined;
  readonly #newNodes: NewNodes;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#newNodes = new NewNodes(options);
    const { nodeIdentity, signerWaitMs: waitMs } = options;
    this.#signer = new ExternalSigner({ tls: () => this.tls(), waitMs });
    if (nodeIdentity !== undefined) this.#identity = { ...nodeIdentity.identity, role: 'manager' };
    this.#own = new OwnCertificate({
      ...options,
      nodeId: () => this.#identity?.nodeId,
      issue: (requestPem) => this.issueLocal(requestPem),
    });
  }

  /** Starts renewing this manager's certificate, and keeping it in line with the cluster's CA settings. */
  start(): void {
    this.#own.start();
  }

  /**
   * Called when this manager becomes the leader, before it serves anything. The very first leader creates the cluster.
   */
  async lead(): Promise<void> {
    if (!this.#options.store.view().cluster) await this.#bootstrap();
    if (!this.#options.store.view().cluster)
      throw new EnxameError('failed-precondition', "this manager's stored state contains no cluster");
    await this.certify();
  }

  /**
   * Issues a certificate when the one on disk is unusable. This manager's own Raft log identifies its node and holds
   * the signing key. Throws `failed-precondition` if the log does not contain the node yet.
   */
  async certify(): Promise<void> {
    const { id } = this.#cluster();
    this.#identity = { nodeId: this.#ownNode().id, clusterId: id, role: 'manager' };
    await this.#own.ensure();
  }

  get isCertified(): boolean {
    return this.#own.counts;
  }

  #ownNode(): Readonly<Node> {
    const { store, raftId } = this.#options;
    const own = store
      .view()
      .managers()
      .find(({ manager }) => manager?.raftId === raftId);
    if (own) return own;
    throw new EnxameError(
      'failed-precondition',
      `this manager is missing from the cluster's node list: no node of the cluster has Raft id ${raftId}`,
    );
  }

  stop(): void {
    this.#own.stop();
  }

  /** This manager's node and cluster. */
  identity(): CertifiedIdentity {
    if (!this.#identity) throw new EnxameError('unavailable', 'the manager is starting');
    return this.#identity;
  }

  /** Returns this manager's certificate, which it uses both as a server and as a client of the nodes' engine ports. */
  tls(): ServerTls {
    return this.#own.tls();
  }

  /** Calls back when `tls()` has changed. */
  onCredentials(listener: (tls: ServerTls) => void): () => void {
    return this.#own.onCredentials(listener);
  }

  /** Returns the root CA that every node trusts. Catches up first, because a lagging store may have an older root. */
  async currentRoot(): Promise<string> {
    await this.#options.current();
    return this.rootCertificatePem();
  }

  rootCertificatePem(): string {
    return this.#cluster().rootCa.certificatePem;
  }

  /** Issues a certificate for this node's agent. Access to the private socket is what authenticates the caller. */
  async issueLocal(requestPem: string): Promise<IssuedCertificate> {
    return this.#issue(await checkCertificateRequest(requestPem), this.identity().nodeId, 'manager');
  }

  /** Issues a new certificate to a node that presented its current one. */
  async renew(caller: CertifiedIdentity, requestPem: string): Promise<IssuedCertificate> {
    await this.#options.current();
    const node = this.requireMember(caller);
    return this.#issue(await checkCertificateRequest(requestPem), node.id, roleOf(node));
  }

  /** Issues a new certificate to a node whose current one was issued while a clock was ahead, and is not valid yet. */
  async renewEarly(certificatePem: string, requestPem: string): Promise<IssuedCertificate> {
    const request = await checkCertificateRequest(requestPem);
    const rootCertificatePem = await this.currentRoot();
    const nowMs = this.#options.clock.nowMs();
    return this.renew(
      holderOfEarlyCertificate({ certificatePem, request, rootCertificatePem, nowMs }),
      requestPem,
    );
  }

  /**
   * Admits a node by its join token. The same key identifies the same node, so a join whose response was lost can be
   * retried.
   */
  async join(
    options: Pick<NewNodeFacts, 'hostname' | 'address' | 'link' | 'site'> & {
      requestPem: string;
      token: string;
      /** An empty string means `active`. */
      availability: string;
      features: readonly string[];
      /** The source address of the node's connection. Defaults to `address`. */
      remote?: string;
    },
  ): Promise<IssuedCertificate> {
    parseJoinToken(options.token);
    await this.#options.current();
    const role = roleOfToken(options.token, this.#cluster().joinTokens);
    if (!role) throw new EnxameError('unauthorized', 'A valid join token is necessary to join this cluster');
    if (options.hostname.length === 0 || options.hostname.length > hostnameLengthMax) {
      throw invalidArgument(`hostname: must have 1 to ${hostnameLengthMax} characters`);
    }
    checkAddress('address', options.address);
    if (options.link !== undefined) {
      checkLinkKey(options.link.linkKey);
      checkPort('engine_port', options.link.enginePort);
    }
    const availability = options.availability || 'active';
    if (!isAvailability(availability)) {
      throw invalidArgument('availability: must be active, pause or drain');
    }
    const features = supportedFeatures.filter((feature) => options.features.includes(feature));
    const node = { hostname: options.hostname, features };
    const refusal =
      nodeRefusal(node) ??
      (role === 'manager' ? managerRefusal(this.#options.store.view(), node) : undefined);
    if (refusal !== undefined) throw new EnxameError('failed-precondition', refusal);
    const request = await checkCertificateRequest(options.requestPem);
    const nodeId = objectIdFromBytes<NodeId>(request.fingerprint);
    const { hostname, address, link, site, remote = address } = options;
    const view = this.#options.store.view();
    requireOwnAddresses(view, { nodeId, remote }, { address, site });
    const linked =
      link === undefined || isLinkKeyTaken(view, { nodeId, remote }, link.linkKey) ? {} : { link };
    requireEncryptedLinks(view, hostname, { address, ...linked.link });
    // Get the certificate before creating the node: an external CA may be unreachable.
    const issued = await this.#issue(request, nodeId, role);
    await this.#newNodes.add({
      id: nodeId,
      role,
      hostname,
      address,
      availability,
      features,
      ...linked,
      site,
    });
    return issued;
  }

  get history(): ClusterHistory {
    return historyOf(this.#options.store.view().cluster);
  }

  /** Checks that a certified caller belongs to this cluster now. */
  requireMember(caller: CertifiedIdentity): Readonly<Node> {
    const view = this.#options.store.view();
    const node = caller.clusterId === view.cluster?.id ? view.nodes.get(caller.nodeId) : undefined;
    if (node) return node;
    const replaced = [...promotions.rows(view).all()].flatMap(({ from, diverged }) =>
      from.id === caller.nodeId ? (diverged?.volumes.map(({ name }) => name) ?? []) : [],
    );
    // An agent of the previous release reads the volumes from this sentence.
    const notice = replaced.length === 0 ? '' : `; standbys have replaced its volumes ${replaced.join(', ')}`;
    throw new EnxameError('forbidden', `node ${caller.nodeId} is not part of this cluster${notice}`, {
      fault: { kind: 'node-removed', replacedVolumes: replaced },
    });
  }

  async #bootstrap(): Promise<void> {
    const { config, clock, random, store, log } = this.#options;
    if (config.membership.kind !== 'init') {
      throw new EnxameError('failed-precondition', 'this node is not configured to create a cluster');
    }
    const rootCa = await createRootCa({ nowMs: clock.nowMs() });
    const nodeId = objectIdFromBytes<NodeId>(random.bytes(16));
    await store.propose(
      bootstrapChanges(config, {
        clusterId: objectIdFromBytes(random.bytes(16)),
        nodeId,
        ingressNetworkId: objectIdFromBytes(random.bytes(16)),
        raftId: this.#options.raftId,
        rootCa,
        joinTokens: {
          worker: makeJoinToken(rootCa.certificatePem, random.bytes(16)),
          manager: makeJoinToken(rootCa.certificatePem, random.bytes(16)),
        },
      }),
    );
    log('info', 'cluster created', { cluster: store.view().cluster?.id, node: nodeId });
  }

  async #issue(
    request: CheckedRequest,
    nodeId: NodeId,
    role: 'manager' | 'worker',
  ): Promise<IssuedCertificate> {
    const cluster = this.#cluster();
    const certificatePem = await certifyNode({
      cluster,
      signer: this.#signer,
      request,
      identity: { nodeId, clusterId: cluster.id, role },
      nowMs: this.#options.clock.nowMs(),
    });
    return {
      nodeId,
      clusterId: cluster.id,
      certificatePem,
      rootCertificatePem: cluster.rootCa.certificatePem,
    };
  }

  #cluster(): Readonly<Cluster> {
    const { cluster } = this.#options.store.view();
    if (!cluster) throw new EnxameError('unavailable', 'this manager has not loaded the cluster state yet');
    return cluster;
  }
}

function isAvailability(value: string): value is 'active' | 'pause' | 'drain' {
  return value === 'active' || value === 'pause' || value === 'drain';
}
