/** The node's rules for policy routing, as `ip rule` takes them behind `pref`. The kernel tries them in turn for every packet. Pure. */
import { commonMark, linkMarks, peerMark, rulePriorities } from './names.js';

/** Nodes whose rules stand in one row. */
const rowLength = 64;

/** Priorities and marks of other bases may be a neighbour's. */
function hasRoomForJumps(markBase: number): boolean {
  return markBase % 0x10000 === 0;
}

/**
 * Packets without a mark that the machine passes on, which are most, go past all of the node's rules in one step. The node's own do not,
 * because some rules are for them alone. Each step is harmless without the next, and all are to an earlier version that finds them: it
 * leaves them where they are.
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

/** Replies to an outside client go past the node's rules, even if an overlay has the client's address. */
export function outsideReplyRule(markBase: number): string | undefined {
  if (!hasRoomForJumps(markBase)) return undefined;
  const { overlay, passed } = rulePriorities(markBase);
  return `${overlay} fwmark 0x${linkMarks(markBase).plain.toString(16)} goto ${passed}`;
}

export function markRule(priority: number, mark: number): string {
  return `${priority} fwmark 0x${mark.toString(16)} lookup ${mark}`;
}

/** Rule for what the containers of an encrypted network answer to a connection that came in through another node. */
export function encryptedReplyRule(priority: number, subnet: string, mark: number, table: number): string {
  return `${priority} from ${subnet} fwmark 0x${mark.toString(16)} lookup ${table}`;
}

/** Rule for packets of the node's own programs to containers, where nobody else has these addresses. */
export function ownPacketsRule(priority: number, subnet: string, table: number): string {
  return `${priority} to ${subnet} iif lo lookup ${table}`;
}

/** Where the machine knows no way at all: the first packet of an answer needs a route before it can get its mark. */
export function lastRule(priority: number, table: number): string {
  return `${priority} iif lo lookup ${table}`;
}

/** Where the rules for one other node's mark stand, and the rules that lead there. */
export interface PeerPlace {
  way: string[];
  /** Priorities. The first goes first. */
  encryptedReplies: number;
  marks: number;
}

/**
 * The first nodes have their rules among the node's own. The others' stand in rows behind all rules of the machine, whose priorities are
 * marks. Two jumps lead to a row, by the index's highest bit and by the row's own: among 10,000 nodes an answer passes some 130 rules, not 5,000.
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
      // Behind the rules of earlier versions, which leave it where it is.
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
