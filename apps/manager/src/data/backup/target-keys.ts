/** Chooses the recovery key for a backup target. A key is never dropped while backups may need it. Pure. */
import { createRecoveryKey, type StoredTarget } from '#libs/restic';

type Keys = Pick<StoredTarget, 'recoveryKey' | 'formerKeys'>;

/** Without `givenKey`, an address gets the key that it had before, and a new address gets the cluster's own. */
export function chooseKey(
  before: (Keys & { address: string }) | undefined,
  address: string,
  givenKey: string | undefined,
  randomBytes: (length: number) => Uint8Array,
): Keys {
  if (before === undefined) return { recoveryKey: givenKey ?? createRecoveryKey(randomBytes) };
  const current = { address: before.address, recoveryKey: before.recoveryKey };
  const known = [...(before.formerKeys ?? []), current];
  const recoveryKey =
    givenKey ?? (known.findLast((each) => each.address === address) ?? known[0]!).recoveryKey;
  if (known.every((each) => each.recoveryKey === recoveryKey)) return { recoveryKey, formerKeys: undefined };
  const distinct = new Map(known.map((each) => [`${each.address} ${each.recoveryKey}`, each]));
  return { recoveryKey, formerKeys: [...distinct.values()] };
}
