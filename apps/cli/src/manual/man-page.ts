/** `man enxame`. */
import type { Command } from 'commander';
import { wordsOf, type CommandHelp } from './command-tree.js';

export function manPage(program: Command): string {
  const [whole, ...commands] = wordsOf(program) as [CommandHelp, ...CommandHelp[]];
  const name = program.name();
  return [
    `.TH ${name.toUpperCase()} 1 "" "${name} ${program.version() ?? ''}"`,
    '.SH NAME',
    `${name} \\- ${plain(whole.meaning.replace(/\.$/, ''))}`,
    '.SH SYNOPSIS',
    ...[whole, ...commands]
      .filter(({ commands: below }) => below.length === 0)
      .flatMap(({ usage }) => ['.B ' + plain(usage), '.br']),
    '.SH DESCRIPTION',
    'Manage containers, images and services with',
    '.BR docker (1),',
    'which reaches the node on this machine through the usual socket. Use enxame to set up, check, upgrade and back up clusters.',
    '.SH COMMANDS',
    ...commands.flatMap(sectionOf),
    '.SH FILES',
    '.TP',
    '.I /etc/enxame/config.json',
    "The node's configuration, with the field names of Docker's daemon.json. Every field is optional.",
    '.TP',
    '.I /var/lib/enxame',
    'Stored data: images, containers, volumes and cluster state.',
    '.SH EXIT STATUS',
    '0 on success. 1 on failure, with the reason on standard error.',
    '',
  ].join('\n');
}

function sectionOf({ path, meaning, operands, options, examples }: CommandHelp): string[] {
  const entries = [...operands, ...options.filter(({ flags }) => !flags.includes('--help'))];
  return [
    `.SS ${plain(path)}`,
    plain(`${meaning.charAt(0).toUpperCase()}${meaning.slice(1)}.`),
    ...entries.flatMap((entry) => ['.TP', `.B ${plain(entry.text)}`, plain(entry.meaning)]),
    ...examples.flatMap((line) => ['.PP', `Example: \\fB${plain(line)}\\fR`]),
  ];
}

/** Escapes text for roff: backslashes, hyphens, and a leading dot or apostrophe, which would start a roff request. */
function plain(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^([.'])/, '\\&$1');
}
