/**
 * The node's policy routing rules, in the syntax that follows `pref` in `ip rule`. The kernel evaluates them in order
 * for every packet. Pure.
 */
import { commonMark, linkMarks, peerMark, rulePriorities } from './names.js';

/** The number of peers whose rules form one row, which is a group that is reached by a jump. */
const rowLength = 64;

/**
 * True if `goto` rules can be used. They need a whole range of 65,536 marks and priorities, and with an unaligned base
 * another cluster on this machine may own part of that range.
 */
function hasRoomForJumps(markBase: number): boolean {
  return markBase % 0x10000 === 0;
}

/**
 * Returns rules that let unmarked forwarded packets, which are the majority, skip all of the node's rules in one jump.
 * Locally generated packets do not skip, because some rules are only for them. Each rule is harmless without the next.
 */
export function passingRules(markBase: number): string[] {
  if (!hasRoomForJumps(markBase)) return [];
  const { own, unmarked, overlay, passed } = rulePriorities(markBase);
  const { mark, mask } = commonMark(markBase);
  return [
    `${overlay} nop`,
    `${passed} nop`,
    `${own} iif lo goto ${overlay}`,
    `${unmarked} not fwmark 0x${mark.toString(16)}/0x${mask.toString(16)} goto ${passed}`,
  ];
}

/** Replies to an outside client skip the node's rules, even if the client's address is in an overlay's subnet. */
export function outsideReplyRule(markBase: number): string | undefined {
  if (!hasRoomForJumps(markBase)) return undefined;
  const { overlay, passed } = rulePriorities(markBase);
  return `${overlay} fwmark 0x${linkMarks(markBase).plain.toString(16)} goto ${passed}`;
}

export function markRule(priority: number, mark: number): string {
  return `${priority} fwmark 0x${mark.toString(16)} lookup ${mark}`;
}

/**
 * Returns the rule for replies from an encrypted network's containers on connections that came in through another node.
 */
export function encryptedReplyRule(priority: number, subnet: string, mark: number, table: number): string {
  return `${priority} from ${subnet} fwmark 0x${mark.toString(16)} lookup ${table}`;
}

/** Returns the rule for packets from the node's own programs to containers, for a subnet that nothing else uses. */
export function ownPacketsRule(priority: number, subnet: string, table: number): string {
  return `${priority} to ${subnet} iif lo lookup ${table}`;
}

/**
 * Returns the last-resort rule, for a machine that has no route to a client. The first packet of a reply needs some
 * route before it can be marked and rerouted.
 */
export function lastRule(priority: number, table: number): string {
  return `${priority} iif lo lookup ${table}`;
}

/** The priorities of the rules for one peer's mark, and the jump rules that lead to them. */
export interface PeerPlace {
  way: string[];
  /** Rule priorities. `encryptedReplies` is evaluated before `marks`. */
  encryptedReplies: number;
  marks: number;
}

/**
 * Places a peer's rules. Those of the first `rowLength` indexes are among the node's own rules. The rest are grouped in
 * rows after all of the machine's rules, with marks as their priorities. Two jumps lead to a row: one by the index's
 * highest bit, and one by the row's number. With 10,000 nodes, a reply passes about 130 rules instead of 5,000.
 */
export function peerPlace(markBase: number, nodeIndex: number): PeerPlace {
  const { overlay, marks, passed } = rulePriorities(markBase);
  if (nodeIndex < rowLength || !hasRoomForJumps(markBase))
    return { way: [], encryptedReplies: overlay, marks };
  const highestBit = 2 ** (31 - Math.clz32(nodeIndex));
  const range = peerMark(markBase, highestBit);
  const row = peerMark(markBase, nodeIndex - (nodeIndex % rowLength));
  return {
    way: [
      `${row + 1} nop`,
      jumpRule(range, { mark: row, mask: 2 ** 32 - rowLength }, row + 1),
      jumpRule(passed, { mark: range, mask: 2 ** 32 - highestBit }, range),
    ],
    encryptedReplies: row + 1,
    marks: row + 2,
  };
}

/** Whether this is the priority of a row, or of a jump to one. */
export function isAmongRows(markBase: number, priority: number): boolean {
  return hasRoomForJumps(markBase) && priority >= markBase + rowLength && priority < markBase + 0x10000;
}

export function jumpRule(
  priority: number,
  { mark, mask }: { mark: number; mask: number },
  to: number,
): string {
  return `${priority} fwmark 0x${mark.toString(16)}/0x${mask.toString(16)} goto ${to}`;
}
