/**
 * The gRPC service for membership. These are the only calls that a manager accepts from a caller without a certificate.
 */
import { EnxameError, siteOf } from '#libs/model';
import { identityFromSubject, type CertifiedIdentity } from '#libs/pki';
import { ca, callerOf, hostOf, toServiceError, type RpcService } from '#libs/rpc';
import type { sendUnaryData, ServerUnaryCall } from '@grpc/grpc-js';
import type { IssuedCertificate, Membership } from './membership.js';

/**
 * Returns the identity in the caller's certificate, or undefined if it has none. Throws `unauthorized` if the
 * certificate names no node.
 */
export function certifiedCaller(
  call: Pick<ServerUnaryCall<unknown, unknown>, 'getAuthContext'>,
): CertifiedIdentity | undefined {
  const subject = callerOf(call);
  if (!subject) return undefined;
  const identity = identityFromSubject(subject);
  if (!identity)
    throw new EnxameError(
      'unauthorized',
      'the client certificate is not a valid node certificate: its subject does not identify a node',
    );
  return identity;
}

export function certificateService(membership: Membership): RpcService {
  const implementation: ca.CertificateAuthorityServer = {
    getRootCertificate: (_call, done) =>
      answerCall(async () => ({ rootCertificatePem: await membership.currentRoot() }), done),
    issueCertificate: (call, done) =>
      answerCall(async () => {
        const { nodeId, certificatePem, rootCertificatePem } = await issue(membership, call);
        return { nodeId, certificatePem, rootCertificatePem, restoredAtMs: membership.history.atMs };
      }, done),
  };
  return { definition: ca.CertificateAuthorityService, implementation };
}

function issue(
  membership: Membership,
  call: ServerUnaryCall<ca.IssueRequest, ca.IssueReply>,
): Promise<IssuedCertificate> {
  const { requestPem, earlyCertificatePem } = call.request;
  const caller = certifiedCaller(call);
  if (caller !== undefined) return membership.renew(caller, requestPem);
  if (earlyCertificatePem !== '') return membership.renewEarly(earlyCertificatePem, requestPem);
  const { joinToken, hostname, address, availability, features, linkKey, enginePort } = call.request;
  const remote = hostOf(call);
  return membership.join({
    requestPem,
    token: joinToken,
    hostname,
    address,
    availability,
    features,
    remote,
    ...(linkKey === '' ? {} : { link: { linkKey, enginePort, linksNodes: true } }),
    site: siteOf(address, remote),
  });
}

/** Completes a unary call with the result or the error of `compute`. */
export function answerCall<Reply>(compute: () => Promise<Reply>, done: sendUnaryData<Reply>): void {
  Promise.resolve()
    .then(compute)
    .then(
      (reply) => done(null, reply),
      (error: unknown) => done(toServiceError(error)),
    );
}
