/** The recovery key, and the repository passwords that are derived from it. Existing backups depend on both formats. */
import { invalidArgument } from '#libs/model';
import { createHmac } from 'node:crypto';

/** The repository with the cluster's state and images. Every target has it, so it also shows whether a key is right. */
export const clusterRepository = 'cluster';

export function createRecoveryKey(randomBytes: (length: number) => Uint8Array): string {
  return `enxame-recovery-${Buffer.from(randomBytes(24)).toString('hex')}`;
}

/** Extracts the key from a file, which may contain the whole output of `enxame backup target set`. */
export function parseRecoveryKey(text: string): string {
  const [key, other] = new Set(text.toLowerCase().match(/enxame-recovery-[0-9a-f]{48}\b/g));
  if (key === undefined)
    throw invalidArgument('invalid recovery key: expected "enxame-recovery-" and 48 hexadecimal digits');
  if (other !== undefined) throw invalidArgument('the key file contains more than one recovery key');
  return key;
}

/** The same as `printf %s REPOSITORY | openssl dgst -sha256 -hmac KEY`. One password reveals neither the key nor another password. */
export function passwordOf(recoveryKey: string, repository: string): string {
  return createHmac('sha256', recoveryKey).update(repository).digest('hex');
}
