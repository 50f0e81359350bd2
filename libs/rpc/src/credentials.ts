/**
 * Every client and server must state its identity and whom it trusts. There is no default, and no unencrypted
 * transport.
 */
import { ChannelCredentials, type ChannelOptions, type VerifyOptions } from '@grpc/grpc-js';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';

export interface ServerTls {
  certificatePem: string;
  keyPem: string;
  /** Root of the certificates that callers present. */
  rootCertificatePem: string;
}

/** Returns an error to refuse a server even though its certificate is valid. */
type RefuseServer = (certificate: PeerCertificate) => Error | undefined;

export type ClientTls =
  /** Both sides present certificates of the cluster. */
  | {
      kind: 'mutual';
      certificatePem: string;
      keyPem: string;
      rootCertificatePem: string;
      /** The name the other side's certificate must carry. */
      serverName: string;
      refuseServer?: RefuseServer;
    }
  /** The caller has no certificate yet but knows the root. */
  | { kind: 'server-only'; rootCertificatePem: string; serverName: string; refuseServer?: RefuseServer }
  /** Only to fetch the root certificate, which the caller then checks against the hash in its join token. */
  | { kind: 'unverified' };

export function channelCredentials(tls: ClientTls): {
  credentials: ChannelCredentials;
  options: ChannelOptions;
} {
  switch (tls.kind) {
    case 'mutual':
    case 'server-only':
      return {
        credentials: ChannelCredentials.createSsl(
          Buffer.from(tls.rootCertificatePem),
          tls.kind === 'mutual' ? Buffer.from(tls.keyPem) : null,
          tls.kind === 'mutual' ? Buffer.from(tls.certificatePem) : null,
          checking(tls.refuseServer),
        ),
        options: { 'grpc.ssl_target_name_override': tls.serverName },
      };
    case 'unverified':
      return {
        // Pass an empty list of root certificates. Otherwise gRPC would needlessly parse all of the machine's roots.
        credentials: ChannelCredentials.createSsl(Buffer.alloc(0), null, null, { rejectUnauthorized: false }),
        // The server name is not verified. It is set only so that the host's IP address is not sent as SNI, which RFC
        // 6066 forbids.
        options: { 'grpc.ssl_target_name_override': 'swarm-manager' },
      };
  }
}

function checking(refuse: RefuseServer | undefined): VerifyOptions {
  return {
    checkServerIdentity: (name, certificate) =>
      checkServerIdentity(name, certificate) ?? refuse?.(certificate),
  };
}
