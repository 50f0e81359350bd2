/** Works out the root CA that the user's settings request (`docker swarm ca --rotate`, `--external-ca`). */
import {
  describeError,
  EnxameError,
  invalidArgument,
  type Cluster,
  type ExternalCa,
  type SwarmSpec,
} from '#libs/model';
import {
  acceptCrossSigned,
  certificateDer,
  checkRootCa,
  createRootCa,
  crossSign,
  crossSigningRequest,
  externalCasOf,
  signingCa,
  type ExternalSigner,
  type RootCa,
} from '#libs/pki';
import { isDeepStrictEqual } from 'node:util';

/** Docker's CAConfig as the client sends it. The certificate and the key are never stored in the spec or returned. */
export interface SentCaConfig {
  NodeCertExpiry?: number;
  ExternalCAs?: ExternalCa[] | null;
  SigningCACert?: string;
  SigningCAKey?: string;
  ForceRotate?: number;
}

/** The cluster fields to change: none, the root's key, or a rotation that starts or is cancelled. */
export type RootChange = { rootCa?: RootCa; rootRotation?: Cluster['rootRotation'] };

type CurrentCa = Pick<Cluster, 'spec' | 'rootCa' | 'rootRotation'>;

export interface RootSources {
  signer: Pick<ExternalSigner, 'sign' | 'reach'>;
  nowMs: number;
}

/** Throws `invalid-argument` with the name of the offending field. */
export async function requestedRoot(
  sent: SentCaConfig | undefined,
  cluster: CurrentCa,
  sources: RootSources,
): Promise<RootChange> {
  const { SigningCACert = '', SigningCAKey = '', ForceRotate = 0 } = sent ?? {};
  const ExternalCAs = sent?.ExternalCAs ?? [];
  checkExternalCas(ExternalCAs);
  const next = { rootCa: cluster.rootCa, spec: { CAConfig: { ExternalCAs } } };
  if (SigningCAKey !== '' && SigningCACert === '') {
    throw invalid('SigningCAKey: if a signing CA key is provided, the signing CA cert must also be provided');
  }
  if (SigningCACert === '') {
    if (ForceRotate !== (cluster.spec.CAConfig?.ForceRotate ?? 0))
      return rotateTo(await createRootCa(sources), next, sources);
    const listChanged = !isDeepStrictEqual(ExternalCAs, cluster.spec.CAConfig?.ExternalCAs ?? []);
    if (listChanged) await requireSigner(signingCa(cluster), next, sources);
    return {};
  }
  const root = await checkRootCa({
    certificatePem: SigningCACert,
    keyPem: SigningCAKey,
    nowMs: sources.nowMs,
  });
  await requireSigner(root, next, sources);
  const { rootCa, rootRotation } = cluster;
  const { keyPem } = root;
  if (root.certificatePem === rootRotation?.certificatePem)
    return keyPem === rootRotation.keyPem ? {} : { rootRotation: { ...rootRotation, keyPem } };
  if (root.certificatePem === rootCa.certificatePem) {
    return {
      ...(keyPem === rootCa.keyPem ? {} : { rootCa: { ...rootCa, keyPem } }),
      ...(rootRotation === undefined ? {} : { rootRotation: undefined }),
    };
  }
  return rotateTo(root, next, sources);
}

type NextCas = Pick<Cluster, 'rootCa' | 'spec'>;

/** Starts a rotation. The new root is cross-signed, so that nodes that trust only the current root can verify it. */
async function rotateTo(
  root: RootCa,
  next: NextCas,
  { signer, nowMs }: RootSources,
): Promise<Required<Pick<RootChange, 'rootRotation'>>> {
  const { rootCa: by } = next;
  if (by.keyPem !== '') {
    return { rootRotation: { ...root, crossSignedPem: await crossSign({ by, root, nowMs }) } };
  }
  if (root.keyPem === '') {
    throw invalidArgument('rotating from one external CA to a different external CA is not supported');
  }
  const external = externalCasOf(by, next);
  if (external.length === 0) throw noSigner();
  const request = await crossSigningRequest(root);
  const accept = (certificatePem: string): string => acceptCrossSigned(certificatePem, { by, root });
  try {
    return { rootRotation: { ...root, crossSignedPem: await signer.sign(external, by, request, accept) } };
  } catch (error) {
    throw new EnxameError(
      'invalid-argument',
      `the external CA did not cross-sign the new root certificate: ${describeError(error)}. To let the managers cross-sign instead, give them the current root CA's key: ` +
        'docker swarm ca --rotate --ca-cert CURRENT_CERT --ca-key CURRENT_KEY',
      { cause: error },
    );
  }
}

/** Throws if the managers lack the root's key and no external CA for that root is reachable. */
async function requireSigner(root: RootCa, next: NextCas, { signer }: RootSources): Promise<void> {
  if (root.keyPem !== '') return;
  const external = externalCasOf(root, next);
  if (external.length === 0) throw noSigner();
  try {
    await signer.reach(external, root);
  } catch (cause) {
    throw invalid(`ExternalCAs: ${describeError(cause)}`);
  }
}

function noSigner(): EnxameError {
  return invalid(
    'ExternalCAs: an external CA is required, because the managers do not have the key of the root certificate',
  );
}

function checkExternalCas(list: readonly ExternalCa[]): void {
  for (const [position, { Protocol, URL: url, CACert }] of list.entries()) {
    const field = `ExternalCAs[${position}]`;
    if (Protocol.toLowerCase() !== 'cfssl') throw invalid(`${field}.Protocol: must be cfssl`);
    // Require TLS, because a signer must authenticate its clients. Anyone who can use the signer can impersonate any
    // node.
    if (!URL.canParse(url) || new URL(url).protocol !== 'https:')
      throw invalid(`${field}.URL: must be an https URL`);
    try {
      if (CACert) certificateDer(CACert);
    } catch {
      throw invalid(`${field}.CACert: cannot be read as a PEM certificate`);
    }
  }
}

function invalid(words: string): EnxameError {
  return invalidArgument(`invalid CAConfig.${words}`);
}

/**
 * Returns the spec to store. The signing certificate and key are stripped: they are kept in the cluster's root, and
 * clients send back the settings that they read. When a rotation starts, an external CA without `CACert` is tied to the
 * current root before that root is replaced.
 */
export function storedSpec(
  spec: SwarmSpec & { CAConfig?: SentCaConfig },
  change: RootChange,
  { rootCa }: Pick<Cluster, 'rootCa'>,
): SwarmSpec {
  if (spec.CAConfig === undefined) return spec as SwarmSpec;
  const { SigningCACert: _certificate, SigningCAKey: _key, ExternalCAs, ...CAConfig } = spec.CAConfig;
  if (!ExternalCAs || ExternalCAs.length === 0) return { ...spec, CAConfig };
  const isReplaced = change.rootRotation !== undefined;
  const named = ExternalCAs.map((ca) =>
    isReplaced && !ca.CACert ? { ...ca, CACert: rootCa.certificatePem } : ca,
  );
  return { ...spec, CAConfig: { ...CAConfig, ExternalCAs: named } };
}
