/** A commander command with usage examples, which the help and the man page show. */
import { Command, Help, InvalidArgumentError, type Option } from 'commander';

class CliHelp extends Help {
  /** Hides "(default: false)", because every flag is off by default. */
  override optionDescription(option: Option): string {
    return super.optionDescription(option).replace(' (default: false)', '');
  }
}

export class CliCommand extends Command {
  readonly examples: string[] = [];

  /** Adds a complete command line. Every visible command needs at least one. */
  example(line: string): this {
    if (this.examples.length === 0) {
      this.addHelpText('after', () => `\nExamples:\n${this.examples.map((each) => `  ${each}`).join('\n')}`);
    }
    this.examples.push(line);
    return this;
  }

  override createHelp(): Help {
    return Object.assign(new CliHelp(), this.configureHelp());
  }

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name);
  }
}

/** Parses the value of a numeric option. */
export function wholeNumber(text: string): number {
  if (!/^\d{1,6}$/.test(text)) throw new InvalidArgumentError('It must be a whole number.');
  return Number(text);
}

/** Collects the values of an option that can be repeated. */
export const repeated = (value: string, earlier: string[] = []): string[] => [...earlier, value];
