import { expect } from 'chai';
import { CommanderError, type Command } from 'commander';
import { readdirSync, readFileSync } from 'node:fs';
import { createProgram } from '../program.js';

const root = new URL('../../../../../', import.meta.url);
const read = (page: string): string => readFileSync(new URL(page, root), 'utf8');
const pages = ['README.md', 'ARCHITECTURE.md'].concat(
  readdirSync(new URL('docs', root), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => `docs/${path}`),
);

const block = /^ *```(\w*)\n([^]*?)^ *```/gm;

/** The arguments of each `enxame` command in a shell script. */
function commandsIn(script: string): string[][] {
  const calls = script
    .replaceAll('\\\n', ' ')
    .matchAll(/(?:^ *|[$|&(] ?|sudo |npx )enxame ((?:'[^'\n]*'|"[^"\n]*"|[^\n|&<>#)])+)/gm);
  return Array.from(calls, ([, line = '']) =>
    (line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) => word.replace(/['"]/g, '')),
  );
}

/** Returns the error with which the CLI would reject these arguments. No action runs. */
async function refusalOf(args: string[]): Promise<CommanderError | undefined> {
  const silence = (command: Command): void => {
    command.exitOverride().configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
    command.commands.forEach(silence);
  };
  const program = createProgram().hook('preAction', () => {
    throw new CommanderError(0, 'parsed', '');
  });
  silence(program);
  const error: unknown = await program.parseAsync(args, { from: 'user' }).catch((thrown: unknown) => thrown);
  if (!(error instanceof CommanderError)) throw error;
  return error.exitCode === 0 ? undefined : error;
}

async function wrongCommandsIn(text: string): Promise<string[]> {
  const scripts = [...text.matchAll(block)].filter(([, kind]) => kind !== 'text').map((match) => match[2]);
  const mentions = [...text.replace(block, '').matchAll(/(Usage: )?`([^`]+)`/g)]
    .filter(([, usage]) => !usage)
    .map((match) => match[2]?.replaceAll('\n', ' '));
  const wrong: string[] = [];
  for (const lines of [scripts, mentions]) {
    for (const args of commandsIn(lines.join('\n'))) {
      const refusal = await refusalOf(args);
      // A sentence may name a command without its arguments.
      if (refusal === undefined || (lines === mentions && /missing|\.help$/i.test(refusal.code))) continue;
      wrong.push(`enxame ${args.join(' ')}: ${refusal.message}`);
    }
  }
  return wrong;
}

describe("the manual's pages", () => {
  it('show only commands that the CLI accepts', async () => {
    const wrong = [];
    for (const page of pages)
      wrong.push(...(await wrongCommandsIn(read(page))).map((line) => `${page}: ${line}`));
    expect(wrong).to.deep.equal([]);
  }).timeout(60_000);

  it('would fail the check with a wrong command, option or argument', async () => {
    const page =
      '`enxame why`, `enxame volume mv`, `enxame status --all`\n```sh\nenxame why   # web\necho | enxame check now\n```';
    expect((await wrongCommandsIn(page)).map((line) => line.split(':')[0])).to.deep.equal([
      'enxame why',
      'enxame check now',
      'enxame volume mv',
      'enxame status --all',
    ]);
  });
});
