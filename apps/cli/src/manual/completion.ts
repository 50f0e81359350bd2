/**
 * Completion scripts for bash, zsh and fish. Each script works out the current command from the preceding words, and
 * offers its subcommands and options.
 */
import type { Command } from 'commander';
import { wordsOf, type CommandHelp, type Word } from './command-tree.js';

export const shells = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof shells)[number];

export function completion(program: Command, shell: Shell): string {
  return { bash, zsh, fish }[shell](program.name(), wordsOf(program));
}

/** Single-quotes text for a shell script. Only a single quote needs escaping. */
function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

function patternOf(commands: readonly CommandHelp[]): string {
  return commands
    .slice(1)
    .map(({ path }) => quoted(path))
    .join('|');
}

function bash(name: string, commands: readonly CommandHelp[]): string {
  const offers = commands.map(({ path, commands: below, operands, options }) => {
    const choices = operands.flatMap(({ meaning }) =>
      /^\w+(, \w+)+$/.test(meaning) ? meaning.split(', ') : [],
    );
    const words = [...below.map(({ text }) => text), ...choices, ...options.flatMap(({ flags }) => flags)];
    return `    ${quoted(path)}) words=${quoted(words.join(' '))} ;;`;
  });
  return `# bash completion for ${name}
_${name}() {
  local current=\${COMP_WORDS[COMP_CWORD]} place=${name} word words=
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$place $word" in
      ${patternOf(commands)}) place="$place $word" ;;
    esac
  done
  case "$place" in
${offers.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o bashdefault -o default -F _${name} ${name}
`;
}

function zsh(name: string, commands: readonly CommandHelp[]): string {
  const described = ({ text, meaning }: Word): string => quoted(`${text}:${meaning.replaceAll(':', '\\:')}`);
  const offers = commands.map(({ path, commands: below, options }) => {
    const flags = options.flatMap((option) => option.flags.map((text) => described({ ...option, text })));
    return `    (${quoted(path)}) commands=(${below.map(described).join(' ')}) options=(${flags.join(' ')}) ;;`;
  });
  return `#compdef ${name}
_${name}() {
  local place=${name} word
  local -a commands options
  for word in \${words[2,CURRENT-1]}; do
    case "$place $word" in
      (${patternOf(commands)}) place="$place $word" ;;
    esac
  done
  case $place in
${offers.join('\n')}
  esac
  if [[ $PREFIX == -* ]]; then _describe option options
  elif (( \${#commands} )); then _describe command commands
  else _files
  fi
}
_${name} "$@"
`;
}

function fish(name: string, commands: readonly CommandHelp[]): string {
  const lines = commands.flatMap(({ path, commands: below, options }) => {
    const here = `complete -c ${name} -n ${quoted(`__${name}_at ${quoted(path)}`).replaceAll("'\\''", "\\'")}`;
    return [
      ...below.map(({ text, meaning }) => `${here} -f -a ${text} -d ${fishText(meaning)}`),
      ...options.map(({ flags, meaning, takesValue }) => {
        const names = flags.map((flag) =>
          flag.startsWith('--') ? `-l ${flag.slice(2)}` : `-s ${flag.slice(1)}`,
        );
        return `${here} ${names.join(' ')}${takesValue ? ' -r' : ''} -d ${fishText(meaning)}`;
      }),
    ];
  });
  return `# fish completion for ${name}
function __${name}_at
  set -l place ${name}
  for word in (commandline -opc)[2..-1]
    if contains -- "$place $word" ${commands
      .slice(1)
      .map(({ path }) => quoted(path))
      .join(' ')}
      set place "$place $word"
    end
  end
  test "$place" = "$argv[1]"
end
${lines.join('\n')}
`;
}

/** Single-quotes text for fish, which escapes quotes and backslashes with a backslash. */
function fishText(text: string): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
}
