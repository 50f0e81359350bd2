/** The commands of a program as plain data, for the man page, the CLI reference and the shell completions. */
import type { Command } from 'commander';
import { CliCommand } from '../commands/command.js';

export interface Word {
  text: string;
  meaning: string;
}

export interface CommandHelp {
  /** For example `enxame dev up`. */
  path: string;
  meaning: string;
  usage: string;
  examples: string[];
  commands: Word[];
  operands: Word[];
  /**
   * `text` and `flags` are as the user types them, such as `-d`, `--detach` or `--name <name>`. `details` is the
   * description with the choices and default.
   */
  options: (Word & { flags: string[]; takesValue: boolean; details: string })[];
}

/** Returns the help of the program and all its visible commands, with each command before its subcommands. */
export function wordsOf(program: Command, before = ''): CommandHelp[] {
  const path = `${before}${program.name()}`;
  const help = program.createHelp();
  const shown = help.visibleCommands(program).filter((command) => command.name() !== 'help');
  const own: CommandHelp = {
    path,
    meaning: program.description(),
    usage: `${path} ${program.usage()}`.trim(),
    examples: program instanceof CliCommand ? program.examples : [],
    commands: shown.map((command) => ({ text: command.name(), meaning: command.description() })),
    operands: program.registeredArguments.map((operand) => ({
      text: operand.name(),
      meaning: operand.argChoices ? operand.argChoices.join(', ') : operand.description,
    })),
    options: help.visibleOptions(program).map((option) => ({
      text: option.flags,
      flags: [option.short, option.long].filter((flag) => flag !== undefined && flag !== null),
      meaning: option.description,
      details: help.optionDescription(option),
      takesValue: option.required || option.optional,
    })),
  };
  return [own, ...shown.flatMap((command) => wordsOf(command, `${path} `))];
}
