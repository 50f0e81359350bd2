/** Renders `docs/reference/cli.md`. */
import type { Command } from 'commander';
import { wordsOf, type CommandHelp } from './command-tree.js';

export function cliReference(program: Command): string {
  // A command with subcommands does something itself only if it has options besides --help.
  const commands = wordsOf(program)
    .slice(1)
    .filter((command) => command.commands.length === 0 || command.options.length > 1);
  return [
    '# CLI reference',
    '<!-- Generated from apps/cli/src/commands by `npm run fix`. Do not edit. -->',
    'Use `docker` for containers, images, services and stacks, and `enxame` for the commands below. Every command accepts `--help`.',
    table(
      ['Command', 'Description'],
      commands.map(({ path, meaning }) => [`[${path}](#${path.replaceAll(' ', '-')})`, meaning]),
    ),
    ...commands.flatMap(section),
  ]
    .join('\n\n')
    .concat('\n');
}

function section({ path, meaning, usage, operands, options, examples }: CommandHelp): string[] {
  const rows = [
    ...operands.map((operand) => [`\`${operand.text}\``, operand.meaning]),
    ...options
      .filter(({ flags }) => !flags.includes('--help'))
      .map(({ text, details }) => [`\`${text}\``, details]),
  ];
  return [
    `## ${path}`,
    `${meaning}.`,
    `Usage: \`${usage}\``,
    ...(rows.length === 0 ? [] : [table(['Argument or option', 'Description'], rows)]),
    ['```', ...examples, '```'].join('\n'),
  ];
}

function table(head: string[], rows: string[][]): string {
  const line = (cells: string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}
