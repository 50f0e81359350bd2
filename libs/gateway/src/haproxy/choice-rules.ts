/**
 * Frontend rules for the conditions that the route map cannot evaluate: methods, headers, queries, clients and
 * patterns.
 */
import type { Match } from '../contract.js';
import { matchersOf, type Matcher } from '../rules/match.js';
import type { Choice, RouteMap } from './route-map.js';
import { answer, literalPattern, word } from './text.js';

export function choiceRules(choices: RouteMap['choices']): string[] {
  return [...choices.keys()].sort().flatMap((mark) => rulesOfMark(mark, choices.get(mark) as Choice[]));
}

function rulesOfMark(mark: string, choices: readonly Choice[]): string[] {
  const isMarked = `m${mark}`;
  const lines = [`acl ${isMarked} var(req.mark) -m str @${mark}`];
  let count = 0;
  const declare = (test: string): string => {
    const name = `${isMarked}.${count++}`;
    lines.push(`acl ${name} ${test}`);
    return name;
  };
  // HAProxy's conditions cannot nest, and multiplying them out could take exponential space. So each group gets a variable.
  const termOf = (match: Match): string => {
    if (match.kind === 'not') return `!${termOf(match.of)}`.replace('!!', '');
    if (!('of' in match)) return declare(testOf(match));
    const terms = match.of.map(termOf);
    const variable = `req.group${count}`;
    const isAny = match.kind === 'any';
    lines.push(`http-request set-var(${variable}) bool(${Number(!isAny)}) if ${isMarked}`);
    for (const term of terms) {
      const decides = isAny ? term : `!${term}`.replace('!!', '');
      lines.push(`http-request set-var(${variable}) bool(${Number(isAny)}) if ${isMarked} ${decides}`);
    }
    return declare(`var(${variable}) -m bool`);
  };
  for (const matcher of choices.flatMap(({ condition }) => matchersOf(condition))) {
    if (matcher.kind !== 'path-pattern') continue;
    const [exact, loose] = [testOf(matcher), `var(req.loose) -m reg -- ${word(matcher.pattern)}`].map(
      declare,
    );
    for (const differ of [`${exact} !${loose}`, `!${exact} ${loose}`])
      lines.push(`http-request ${answer(400, 'Bad Request')} if ${isMarked} ambiguous ${differ}`);
  }
  // The last matching rule wins, so emit the rules in reverse order.
  for (const { condition, backend } of choices.toReversed()) {
    const term = termOf(condition);
    lines.push(`http-request set-var(txn.route) str(${backend}) if ${isMarked} ${term}`);
  }
  return lines;
}

/** Names of headers and query parameters are checked when a rule is parsed. */
function testOf(matcher: Matcher): string {
  const compared = (): string => {
    if ('pattern' in matcher) return `-m reg -- ${word(matcher.pattern)}`;
    return 'value' in matcher && matcher.value !== '' ? `-m str -- ${word(matcher.value)}` : '-m len 0';
  };
  switch (matcher.kind) {
    case 'host-pattern':
      return `var(req.host) ${compared()}`;
    case 'path-pattern':
      return `var(req.exact) ${compared()}`;
    case 'method':
      return `method -- ${word(matcher.method)}`;
    case 'client':
      return `src ${word(matcher.range)}`;
    case 'header':
    case 'header-pattern':
      return `req.fhdr(${word(matcher.name)}) ${compared()}`;
    case 'query':
    case 'query-pattern':
      // `url_param` does not find a parameter without an equals sign.
      if ('value' in matcher && matcher.value === '')
        return `query -m reg ${word(`(?:^|&)${literalPattern(matcher.name)}=?(?:&|$)`)}`;
      return `url_param(${word(matcher.name)}),url_dec(1) ${compared()}`;
    default:
      throw new Error(
        `internal error: cannot convert a route's "${matcher.kind}" matcher to an HAProxy rule`,
      );
  }
}
