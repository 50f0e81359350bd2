/** Reads what `iptables -S` prints, and works out what a chain does with a new connection from outside. Pure. */
import type { NodePort } from '../contract.js';

interface Condition {
  /** `-p`, `--dport`. */
  option: string;
  value: string;
  isNegated: boolean;
}

interface IptablesRule {
  chain: string;
  conditions: Condition[];
  target: string;
}

/** A rule may depend on what is unknown here, such as the client's address. */
type Match = 'yes' | 'maybe' | 'no';
type Verdict = 'accept' | 'refuse' | 'return';

/** Skips lines that are not rules, and never throws. */
export function parseRules(lines: readonly string[]): IptablesRule[] {
  return lines.flatMap((line) => {
    const [verb, chain, ...words] = line.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
    if (verb !== '-A' || chain === undefined) return [];
    const conditions: Condition[] = [];
    for (let at = 0; at < words.length; at++) {
      const [option = '', value = ''] = words.slice(at, at + 2);
      if (option === '-j' || option === '-g') return [{ chain, conditions, target: value }];
      if (option === '--comment') at++;
      else if (option.startsWith('-') && !(option === '-m' && plainModules.has(value)))
        conditions.push({ option, value, isNegated: words[at - 1] === '!' });
    }
    return [];
  });
}

/** Modules that match nothing by themselves. */
const plainModules = new Set(['comment', 'state', 'conntrack', 'tcp', 'udp', 'multiport']);

function includesPort(list: string, port: number): boolean {
  return list.split(',').some((range) => {
    const [first, last = first] = range.split(':').map(Number);
    return first! <= port && port <= last!;
  });
}

/** Returns undefined if the result cannot be determined. */
function holds({ option, value }: Condition, port: NodePort | undefined): boolean | undefined {
  switch (option) {
    case '--state':
    case '--ctstate':
      return value.split(',').includes('NEW');
    case '-p':
      return port && value === port.protocol;
    case '--dport':
    case '--dports':
      return port && includesPort(value, port.port);
    // Nodes use ephemeral source ports, which no administrator's rule would name.
    case '--sport':
    case '--sports':
      return false;
    case '-i':
      return value === 'lo' ? false : undefined;
    case '-s':
    case '-d':
      return value.startsWith('127.') ? false : undefined;
    default:
      return undefined;
  }
}

function matchOf({ conditions }: IptablesRule, port: NodePort | undefined): Match {
  const results = conditions.map((condition) => {
    const result = holds(condition, port);
    return result === undefined ? undefined : result !== condition.isNegated;
  });
  if (results.includes(false)) return 'no';
  return results.includes(undefined) ? 'maybe' : 'yes';
}

/**
 * Evaluates the last chain in `path`. With a `port`, an accept rule counts even if it only may match. Without one, only
 * rules that match every packet count.
 */
function verdictOf(rules: readonly IptablesRule[], path: readonly string[], port?: NodePort): Verdict {
  let mayHaveReturned = false;
  for (const rule of rules.filter(({ chain }) => chain === path.at(-1))) {
    const { target } = rule;
    const match = matchOf(rule, port);
    if (match === 'no' || target.startsWith('enxame_') || path.includes(target)) continue;
    if (target === 'RETURN') {
      if (match === 'yes') return 'return';
      mayHaveReturned = true;
    }
    const verdict = verdicts.get(target) ?? verdictOf(rules, [...path, target], port);
    if (verdict === 'accept' && (match === 'yes' || port !== undefined)) return 'accept';
    if (verdict === 'refuse' && match === 'yes') return mayHaveReturned ? 'return' : 'refuse';
  }
  return 'return';
}

const verdicts = new Map<string, Verdict>([
  ['ACCEPT', 'accept'],
  ['DROP', 'refuse'],
  ['REJECT', 'refuse'],
]);

/** Returns true if the chain, or one that it jumps to, has a rule that denies every packet that reaches it. */
export function hasCatchAll(lines: readonly string[], chain: string): boolean {
  return verdictOf(parseRules(lines), [chain]) === 'refuse';
}

/** Whether the chain refuses what no rule accepts. */
export function deniesByDefault(lines: readonly string[], chain: string): boolean {
  return lines.includes(`-P ${chain} DROP`) || hasCatchAll(lines, chain);
}

/** The ports that no client outside can reach. `listing`: what `iptables -S` prints. */
export function portsClosedByIptables(listing: string, ports: readonly NodePort[]): NodePort[] {
  const lines = listing.split('\n');
  const rules = parseRules(lines);
  return ports.filter((port) => {
    const verdict = verdictOf(rules, ['INPUT'], port);
    return verdict === 'refuse' || (verdict === 'return' && lines.includes('-P INPUT DROP'));
  });
}
