/** Questions to the user at the terminal. */
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { UserError } from '../user-error.js';

export async function askWhetherToGoOn({ yes }: { yes: boolean }, question = 'Continue?'): Promise<void> {
  if (yes) return;
  if (!process.stdin.isTTY)
    throw new UserError('cannot ask for confirmation because stdin is not a terminal: add --yes');
  if (!(await askYesOrNo(question))) throw new UserError('cancelled; nothing was changed');
}

export async function askYesOrNo(question: string): Promise<boolean> {
  // Ask on stderr if stdout is a pipe, where the user may never see the question.
  const output = process.stdout.isTTY ? process.stdout : process.stderr;
  return /^y(es)?$/i.test((await ask(`${question} [y/N] `, output)).trim());
}

/** Asks a yes-or-no question. Returns false without asking if there is no terminal. */
export async function offer(question: string): Promise<boolean> {
  if (!process.stdin.isTTY || !process.stdout.isTTY) return false;
  return askYesOrNo(question);
}

/** Returns the index of the chosen item, or undefined without a terminal. */
export async function askWhichOne(question: string, items: readonly string[]): Promise<number | undefined> {
  if (!process.stdin.isTTY || !process.stdout.isTTY) return undefined;
  console.log([question, ...items.map((item, index) => `  ${index + 1}) ${item}`)].join('\n'));
  for (;;) {
    const index = Number(await ask(`Enter 1 to ${items.length}: `, process.stdout)) - 1;
    if (items[index] !== undefined) return index;
  }
}

export async function askForPassword(prompt: string): Promise<string> {
  // `ask` turns echo off, so print the prompt only after calling it.
  const password = ask('', new Writable({ write: (_chunk, _encoding, done) => done() }), true);
  process.stderr.write(prompt);
  return password.finally(() => process.stderr.write('\n'));
}

/** Rejects on Ctrl-C and Ctrl-D. */
function ask(prompt: string, output: Writable, terminal?: true): Promise<string> {
  const lines = createInterface({ input: process.stdin, output, ...(terminal ? { terminal } : {}) });
  return new Promise<string>((resolve, reject) => {
    lines.once('close', () => reject(new UserError('cancelled')));
    lines.question(prompt).then(resolve, reject);
  }).finally(() => lines.close());
}
