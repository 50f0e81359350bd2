/** A pre-encoded session message, so that a message for a thousand nodes is encoded only once. */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { messageBytesMax } from './client.js';
import { AgentSessionService, Assignment, LeaderMessage } from './generated/session.js';

export class ReadyMessage {
  constructor(readonly bytes: Buffer) {}
}

const { connect } = AgentSessionService;

/** An `AgentSessionService` whose streams also accept a `ReadyMessage`. */
export const readyAgentSessionService = {
  connect: {
    ...connect,
    responseSerialize: (message: LeaderMessage | ReadyMessage): Buffer =>
      message instanceof ReadyMessage ? message.bytes : connect.responseSerialize(message),
  },
} as const;

export function readyMessage(message: LeaderMessage): ReadyMessage {
  return new ReadyMessage(connect.responseSerialize(message));
}

const noAssignment: Assignment = {
  generation: 0,
  complete: false,
  put: [],
  remove: [],
  more: false,
  changes: [],
  silent: false,
  packed: [],
};

/**
 * Encodes some fields of an assignment. Protobuf allows the results of several calls to be concatenated in any order.
 */
export function assignmentFields(fields: Partial<Assignment>): Buffer {
  return Buffer.from(Assignment.encode({ ...noAssignment, ...fields }).finish());
}

/** Compresses encoded fields. They consist mostly of ids, which level 1 compresses as well as higher levels do. */
export function packedFields(fields: Buffer): Buffer {
  return assignmentFields({ packed: [deflateRawSync(fields, { level: 1 })] });
}

/** Returns the assignment with its `packed` parts decompressed and merged in. */
export function unpackedAssignment(assignment: Assignment): Assignment {
  if (assignment.packed.length === 0) return assignment;
  const parts = assignment.packed.map((packed) =>
    Assignment.decode(inflateRawSync(packed, { maxOutputLength: messageBytesMax })),
  );
  return {
    ...assignment,
    put: [...parts.flatMap(({ put }) => put), ...assignment.put],
    changes: [...parts.flatMap(({ changes }) => changes), ...assignment.changes],
    remove: [...parts.flatMap(({ remove }) => remove), ...assignment.remove],
    packed: [],
  };
}

/**
 * Returns the same bytes as `assignmentFields({ put: [item] })`. It is hand-written because it runs for every task, and
 * the generated code allocates a new buffer from the system on each call.
 */
export function putField({ kind, id, json }: { kind: string; id: string; json: string }): Buffer {
  const texts = [kind, id, json];
  const lengths = texts.map((text) => Buffer.byteLength(text));
  const length = lengths.reduce((sum, each) => sum + fieldBytes(each), 0);
  const bytes = Buffer.allocUnsafe(fieldBytes(length));
  let at = beginField(bytes, 0, fieldNumbers.put, length);
  for (const [place, text] of texts.entries()) {
    at = beginField(bytes, at, place + 1, lengths[place]!);
    at += bytes.write(text, at);
  }
  return bytes;
}

export function readyAssignment(fields: readonly Buffer[]): ReadyMessage {
  const length = fields.reduce((sum, field) => sum + field.length, 0);
  const bytes = Buffer.allocUnsafe(fieldBytes(length));
  let at = beginField(bytes, 0, fieldNumbers.assignment, length);
  for (const field of fields) at += field.copy(bytes, at);
  return new ReadyMessage(bytes);
}

/** The field numbers of `LeaderMessage.assignment` and `Assignment.put`. */
const fieldNumbers = { assignment: 3, put: 3 };

/** Returns the size of a length-delimited protobuf field: a tag byte, the length as a varint, and the content. */
function fieldBytes(length: number): number {
  return 1 + Math.ceil((32 - Math.clz32(length | 1)) / 7) + length;
}

/** Writes tag and length. Returns where the content goes. */
function beginField(bytes: Buffer, from: number, fieldNumber: number, length: number): number {
  let at = from;
  let rest = length;
  bytes[at++] = (fieldNumber << 3) | 2;
  for (; rest > 127; rest >>>= 7) bytes[at++] = (rest & 127) | 128;
  bytes[at++] = rest;
  return at;
}
