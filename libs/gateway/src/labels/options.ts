/** The labels below one prefix, such as one router's. Traefik ignores case in the names of options. */
import { invalidArgument } from '#libs/model';
import { attempt, flag, quoted } from '../rules/values.js';

interface Option {
  label: string;
  /** The word for this option in messages, such as "label". */
  noun: string;
  /** The part of the label after the prefix, as it was written. */
  name: string;
  value: string;
  /** Shared with the options of enclosing prefixes. */
  state: { isRead: boolean };
}

export class Options {
  readonly #all: readonly Option[];

  private constructor(all: readonly Option[]) {
    this.#all = all;
  }

  static of(labels: Readonly<Record<string, string>>, noun = 'label'): Options {
    const entries = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
    return new Options(
      entries.map(([label, value]) => ({
        label,
        noun,
        name: label,
        value: value.trim(),
        state: { isRead: false },
      })),
    );
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /**
   * Returns the options below `prefix`, with the prefix removed. The option named `prefix` itself gets the empty name.
   */
  below(prefix: string): Options {
    const inside = this.#all.filter(({ name }) =>
      `${name.toLowerCase()}.`.startsWith(`${prefix.toLowerCase()}.`),
    );
    return new Options(inside.map((option) => ({ ...option, name: option.name.slice(prefix.length + 1) })));
  }

  /** The options with a matching name, except those that are switched off. */
  matching(pattern: RegExp): Options {
    return new Options(this.#all.filter(({ name, value }) => pattern.test(name) && value !== 'false'));
  }

  /** Groups the options by the next part of their names, such as the router name that the user chose. */
  groups(): [string, Options][] {
    const groups = new Map<string, Option[]>();
    for (const option of this.#all) {
      const [group = '', ...rest] = option.name.split('.');
      if (!groups.has(group)) groups.set(group, []);
      groups.get(group)?.push({ ...option, name: rest.join('.') });
    }
    groups.delete('');
    return Array.from(groups, ([group, options]) => [group, new Options(options)]);
  }

  /** An empty value counts as absent. An invalid value throws `invalid-argument` with the label's name. */
  get<T>(name: string, parse: (text: string) => T): T | undefined {
    const option = this.#all.find((each) => each.name.toLowerCase() === name.toLowerCase());
    if (option) option.state.isRead = true;
    return option?.value ? parsed(option, () => parse(option.value)) : undefined;
  }

  require<T>(name: string, parse: (text: string) => T): T {
    const value = this.get(name, parse);
    if (value === undefined) throw invalidArgument(`the option "${name}" is missing`);
    return value;
  }

  isOn(name: string): boolean {
    return this.get(name, flag) ?? false;
  }

  /** Whether a section such as `tls` is switched on: by `tls=true`, or by any option below it. */
  isPresent(): boolean {
    return this.get('', flag) ?? !this.isEmpty;
  }

  /** Parses all options, including those with empty values. */
  each<T>(parse: (name: string, value: string) => T): T[] {
    this.ignore();
    return this.#all
      .filter(({ name, value }) => name || value)
      .map((option) => parsed(option, () => parse(option.name, option.value)));
  }

  /** Marks options as read, so that they cause no warning. Without names, marks all of them. */
  ignore(...names: string[]): void {
    for (const name of names) this.below(name).ignore();
    if (names.length === 0) for (const { state } of this.#all) state.isRead = true;
  }

  unreadLabels(): string[] {
    return this.#all
      .filter(({ state, value }) => !state.isRead && value !== '')
      .map(({ label }) => shownLabel(label));
  }
}

function shownLabel(label: string): string {
  return /^[!-~]{1,200}$/.test(label) ? label : quoted(label);
}

function parsed<T>({ label, noun }: Option, parse: () => T): T {
  const { value, error } = attempt(parse);
  if (error !== undefined) throw invalidArgument(`invalid ${noun} ${shownLabel(label)}: ${error}`);
  return value;
}
