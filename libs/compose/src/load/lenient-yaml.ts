/**
 * Docker's YAML parser ignores indentation inside brackets and quotes, which the specification forbids, and real files rely on
 * that. The `yaml` package has no option for it, so this overrides two steps of its lexer.
 */
import {
  Composer,
  Lexer,
  Parser,
  type Document,
  type DocumentOptions,
  type ParseOptions,
  type SchemaOptions,
} from 'yaml';

type Step = () => Generator<string, unknown>;

interface LexerInternals {
  indentNext: number;
  parseFlowCollection: Step;
  parseQuotedScalar: Step;
}

export function parseLeniently(
  text: string,
  options: ParseOptions & DocumentOptions & SchemaOptions,
): Document.Parsed[] {
  const lexer = new Lexer();
  const internals = lexer as unknown as LexerInternals;
  for (const name of ['parseFlowCollection', 'parseQuotedScalar'] as const) {
    const step = internals[name].bind(lexer);
    internals[name] = function* () {
      const { indentNext } = internals;
      internals.indentNext = 0;
      const next = yield* step();
      internals.indentNext = indentNext;
      return next;
    };
  }
  const parser = new Parser();
  const tokens = [...lexer.lex(text)].flatMap((lexeme) => [...parser.next(lexeme)]);
  return [...new Composer(options).compose([...tokens, ...parser.end()])];
}
