/**
 * Branded identifiers: a TaskId is not a NodeId, though both are strings on the wire.
 * Cluster objects carry SwarmKit's 25 base-36 characters; containers and images carry Docker's 64 hex digits.
 */
declare const brand: unique symbol;
type Branded<Name extends string> = string & { readonly [brand]: Name };

export type ClusterId = Branded<'ClusterId'>;
export type NodeId = Branded<'NodeId'>;
export type ServiceId = Branded<'ServiceId'>;
export type RevisionId = Branded<'RevisionId'>;
export type TaskId = Branded<'TaskId'>;
export type NetworkId = Branded<'NetworkId'>;
export type SecretId = Branded<'SecretId'>;
export type ConfigId = Branded<'ConfigId'>;
export type AttachmentId = Branded<'AttachmentId'>;
/** 64 lower-case hex digits. */
export type ContainerId = Branded<'ContainerId'>;
/** `sha256:` and 64 hex digits: the digest of the image's config, as Docker's image ID. */
export type ImageId = Branded<'ImageId'>;
/** `sha256:` and 64 hex digits: the digest of any blob. */
export type Digest = Branded<'Digest'>;

export type ObjectId =
  | ClusterId
  | NodeId
  | ServiceId
  | RevisionId
  | TaskId
  | NetworkId
  | SecretId
  | ConfigId
  | AttachmentId;

export const idLength = 25;
const digits = '0123456789abcdefghijklmnopqrstuvwxyz';
const digitsAtOnce = 5;
const fiveDigits = 36 ** digitsAtOnce;

/**
 * Turns 16 random bytes into an object ID of 25 base-36 characters, like SwarmKit's `identity.NewID`. The caller
 * supplies the randomness, so that pure code can be replayed with the same IDs.
 */
export function objectIdFromBytes<Id extends ObjectId>(random: Uint8Array): Id {
  // Long division, five digits at a time. BigInt takes ten times as long, and thousands of tasks each need an ID.
  const rest: number[] = [];
  for (let at = 0; at < 16; at += 2) rest.push(((random[at] ?? 0) << 8) | (random[at + 1] ?? 0));
  const codes = Array<number>(idLength);
  for (let group = 0; group < 5; group++) {
    let remainder = 0;
    for (let at = 0; at < rest.length; at++) {
      const value = remainder * 65_536 + (rest[at] ?? 0);
      rest[at] = Math.floor(value / fiveDigits);
      remainder = (value - rest[at]! * fiveDigits) | 0;
    }
    for (let digit = 1; digit <= digitsAtOnce; digit++) {
      codes[idLength - group * digitsAtOnce - digit] = digits.charCodeAt(remainder % 36);
      remainder = Math.floor(remainder / 36);
    }
  }
  return String.fromCharCode(...codes) as Id;
}

/** Creates a new ID of the requested type. Pure code receives this function as an argument. */
export type IdSource = <Id extends ObjectId>() => Id;
