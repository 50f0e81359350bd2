/** How a service label is declared. The declaration feeds the typed settings, admission, the manual and the simulations. */
import { invalidArgument, type EnxameError } from '../errors.js';

/** A service spec, or `{ Labels: revision.serviceLabels }`. */
export interface Labelled {
  readonly Labels?: Readonly<Record<string, string>>;
}

/** Receives the trimmed text. Throws `invalidArgument` with a description of what it expected. */
export type Parser<Value> = (text: string) => Value;

interface Declaration<Value> {
  name: string;
  /** One or two sentences for the manual, in Markdown. */
  summary: string;
  parse: Parser<Value>;
  /** As a user would write it. Without a default, the setting is undefined unless the label is set. */
  default?: string;
  /** Valid values for tests and simulations to draw. The manual shows the first. */
  samples: readonly [string, ...string[]];
  /**
   * A `revision` label describes one version of the program, so old tasks keep its old value (see
   * `withRevisionLabels`). Any other label applies to all tasks at once.
   */
  scope?: 'revision';
  /** Only admins may set, change or remove the label. By default, deployers may too. */
  role?: 'admin';
  /**
   * What a rollback does with the current value. By default it restores the earlier one. `keep`: the value stays,
   * unless only labels are rolled back. `keep-limit`: the label is not removed, so that a rollback never lifts a
   * restriction. The labels in `guards.ts` stay too.
   */
  onRollback?: 'keep' | 'keep-limit';
  /** The name of another label, without which this one has no effect. */
  needs?: string;
  /** Messages leave the value out, because people may put a key or password there. */
  isSensitive?: boolean;
}

export interface Label<Value = unknown> extends Readonly<Declaration<Value>> {
  readonly defaultValue: Value;
  /** The value as it was written, valid or not. */
  textIn(spec: Labelled): string | undefined;
  isSetOn(spec: Labelled): boolean;
  /** Returns an error that rejects the label's value in `spec`. */
  invalid(spec: Labelled, reason: string): EnxameError;
}

export interface LabelGroup {
  /** Heading in the manual: `Autoscaling`. */
  title: string;
  /** The guide's path, relative to `docs/reference/`: `../deploy/scaling.md`. */
  page: string;
  /** Keyed by the name of the setting. */
  labels: Readonly<Record<string, Label>>;
}

export function label<Value>(declaration: Declaration<Value> & { default: string }): Label<Value>;
export function label<Value>(declaration: Declaration<Value>): Label<Value | undefined>;
export function label<Value>(declaration: Declaration<Value>): Label<Value | undefined> {
  const { name, parse, default: defaultText, isSensitive } = declaration;
  const textIn = (spec: Labelled): string | undefined => spec.Labels?.[name];
  return {
    ...declaration,
    defaultValue: defaultText === undefined ? undefined : parse(defaultText),
    textIn,
    isSetOn: (spec) => textIn(spec) !== undefined,
    invalid: (spec, reason) => invalidLabel(name, isSensitive ? '...' : (textIn(spec) ?? ''), reason),
  };
}

const shownValueLengthMax = 200;

/** A 400 that names the label: `invalid label enxame.scale=ten: REASON`. */
export function invalidLabel(name: string, value: string, reason: string): EnxameError {
  const shown = value.length > shownValueLengthMax ? `${value.slice(0, shownValueLengthMax)}...` : value;
  return invalidArgument(`invalid label ${name}=${shown}: ${reason}`);
}
