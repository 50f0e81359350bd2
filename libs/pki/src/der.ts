/**
 * The subset of DER that node certificates need (X.690; RFC 5280, 4.1). A full X.509 library is slow to load, and takes
 * twenty times as long for each node that joins.
 */
import { createHash, X509Certificate } from 'node:crypto';

export interface Element {
  tag: number;
  /** The whole element, including its header. */
  raw: Buffer;
  content: Buffer;
}

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  objectId: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Returns the tag of a constructed, context-specific field, written `[number]` in ASN.1. */
export function contextTag(number: number): number {
  return 0xa0 | number;
}

/** Parses consecutive elements. Throws if a length is indefinite, takes over four bytes or extends past the end. */
export function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length; ) {
    const short = bytes.readUInt8(at + 1);
    const lengthBytes = short < 0x80 ? 0 : short & 0x7f;
    if (short === 0x80 || lengthBytes > 4) throw new Error('DER: indefinite length');
    const length = lengthBytes === 0 ? short : bytes.readUIntBE(at + 2, lengthBytes);
    const begin = at + 2 + lengthBytes;
    if (begin + length > bytes.length) throw new Error('DER: truncated data');
    elements.push({
      tag: bytes.readUInt8(at),
      raw: bytes.subarray(at, begin + length),
      content: bytes.subarray(begin, begin + length),
    });
    at = begin + length;
  }
  return elements;
}

/** Returns the members of a sequence. Throws if the element is not a sequence. */
export function membersOf(element: Element | undefined): Element[] {
  if (element?.tag !== tags.sequence) throw new Error('DER: expected a sequence');
  return elementsOf(element.content);
}

export function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  let length = 0;
  for (const content of contents) length += content.length;
  const head = length < 0x80 ? [tag, length] : [tag, 0x82, length >> 8, length & 0xff];
  if (length > 0x7f && length < 0x100) head.splice(1, 3, 0x81, length);
  if (length > 0xffff)
    throw new Error(`cannot encode the certificate: a field is too long (${length} bytes)`);
  return Buffer.concat([Buffer.from(head), ...contents]);
}

export function derObjectId(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number);
  const bytes = [first * 40 + second];
  for (const part of rest) {
    const digits = [part & 0x7f];
    for (let more = part >>> 7; more > 0; more >>>= 7) digits.unshift((more & 0x7f) | 0x80);
    bytes.push(...digits);
  }
  return der(tags.objectId, Buffer.from(bytes));
}

/** Encodes a time. RFC 5280, 4.1.2.5 requires two-digit years through 2049. */
export function derTime(atMs: number): Buffer {
  const text = new Date(atMs).toISOString().replace(/\.\d+|[-:T]/g, '');
  return text < '2050'
    ? der(tags.utcTime, Buffer.from(text.slice(2)))
    : der(tags.generalizedTime, Buffer.from(text));
}

/** Encodes a bit string that has no unused bits. */
export function derBits(bytes: Uint8Array): Buffer {
  return der(tags.bitString, Buffer.of(0), bytes);
}

export function bitsOf(element: Element | undefined): Buffer {
  if (element?.tag !== tags.bitString || element.content[0] !== 0)
    throw new Error('DER: expected whole bytes');
  return element.content.subarray(1);
}

export function extension(id: string, value: Buffer, isCritical = false): Buffer {
  const critical = isCritical ? [der(tags.boolean, Buffer.of(0xff))] : [];
  return der(tags.sequence, derObjectId(id), ...critical, der(tags.octetString, value));
}

/** subjectAltName with a dNSName, [2] of GeneralName, for each name. */
export function dnsNamesExtension(names: readonly string[]): Buffer {
  return extension('2.5.29.17', der(tags.sequence, ...names.map((name) => der(0x82, Buffer.from(name)))));
}

/** Returns the certificate's subject, its public key, and any fields after them. */
function fieldsOf(certificatePem: string): Element[] {
  const [certificate] = elementsOf(new X509Certificate(certificatePem).raw);
  const fields = membersOf(membersOf(certificate)[0]);
  // version (absent in old ones), serial number, signature, issuer, validity, subject, key.
  const first = fields[0]?.tag === contextTag(0) ? 1 : 0;
  return fields.slice(first + 4);
}

/** Subject and SubjectPublicKeyInfo of the first certificate in the text. */
export function subjectAndKeyOf(certificatePem: string): { subject: Buffer; publicKey: Buffer } {
  const [subject, publicKey] = fieldsOf(certificatePem);
  if (subject === undefined || publicKey === undefined) throw new Error('the certificate has no key');
  return { subject: subject.raw, publicKey: publicKey.raw };
}

const subjectKeyId = derObjectId('2.5.29.14');

/**
 * Returns the id by which other certificates refer to this one as their issuer: its subjectKeyIdentifier, or else the
 * hash of its key (RFC 5280, 4.2.1.2).
 */
export function keyIdOf(certificatePem: string): Buffer {
  const [, publicKey, ...rest] = fieldsOf(certificatePem);
  const extensions = rest.find(({ tag }) => tag === contextTag(3));
  const [list] = extensions === undefined ? [] : elementsOf(extensions.content);
  for (const extension of list === undefined ? [] : membersOf(list)) {
    const [id, ...values] = membersOf(extension);
    const [own] = id?.raw.equals(subjectKeyId) ? elementsOf(values.at(-1)?.content ?? Buffer.alloc(0)) : [];
    if (own !== undefined) return own.content;
  }
  return createHash('sha1')
    .update(bitsOf(membersOf(publicKey)[1]))
    .digest();
}
