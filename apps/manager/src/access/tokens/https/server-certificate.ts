/** The TLS settings of the HTTPS port. */
import { describeError, EnxameError, type Cluster, type NodeConfig } from '#libs/model';
import { createTokenCertificate, issueApiCertificate, signingCa } from '#libs/pki';
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import type { SecureContextOptions } from 'node:tls';

export async function tlsSettings(
  config: NodeConfig,
  cluster: Readonly<Cluster>,
  nowMs: number,
  otherName?: string,
): Promise<SecureContextOptions> {
  return {
    ...(await keyAndChain(config, cluster, nowMs, otherName)),
    // A throwaway certificate, used only to tell clients the issuer name of token certificates. A browser has no
    // certificate from that issuer, so it does not ask the user to choose one.
    ca: (await createTokenCertificate('', nowMs)).certificatePem,
    // TLS 1.2 would send the client's certificate, and so its token, unencrypted.
    minVersion: 'TLSv1.3',
  };
}

async function keyAndChain(
  config: NodeConfig,
  cluster: Readonly<Cluster>,
  nowMs: number,
  otherName: string | undefined,
): Promise<{ key: string; cert: string }> {
  const { tls } = config.publicApi ?? {};
  if (tls !== undefined)
    return {
      cert: await readSetting('api-tlscert', tls.certificate),
      key: await readSetting('api-tlskey', tls.key),
    };
  const ca = signingCa(cluster);
  if (ca.keyPem === '') {
    throw new EnxameError(
      'failed-precondition',
      'this manager cannot issue its HTTPS certificate, because the cluster uses an external CA. Provide a certificate and key with the api-tlscert and api-tlskey settings',
    );
  }
  const { keyPem, certificatePem } = await issueApiCertificate({
    ca,
    names: namesOf(config).concat(otherName ?? []),
    nowMs,
  });
  // With the root in the chain, `enxame login` can check it against the fingerprint.
  return { key: keyPem, cert: certificatePem + cluster.rootCa.certificatePem };
}

function namesOf({ address, nodeName, publicApi }: NodeConfig): string[] {
  const local = Object.values(networkInterfaces()).flatMap((addresses = []) =>
    addresses.map((each) => each.address),
  );
  const reachable = local.filter((each) => !/^(fe80:|169\.254\.)/.test(each));
  return [...new Set([address, nodeName, ...(publicApi?.names ?? []), 'localhost', ...reachable])];
}

function readSetting(setting: string, file: string): Promise<string> {
  return readFile(file, 'utf8').catch((cause: unknown) => {
    throw new EnxameError('invalid-argument', `${setting}: cannot read ${file}: ${describeError(cause)}`, {
      cause,
    });
  });
}
