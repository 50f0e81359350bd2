/**
 * Generates libs/runtime/src/sandbox/generated/syscalls.ts from this machine's kernel headers. The output is committed,
 * so run this only to add the system calls of newer headers.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const output = join(root, 'libs/runtime/src/sandbox/generated/syscalls.ts');
const lineLengthMax = 110;

/** Mirrors arm64's asm/unistd.h, which only a cross compiler's headers include. */
const arm64 = `
#define __ARCH_WANT_RENAMEAT
#define __ARCH_WANT_NEW_STAT
#define __ARCH_WANT_SET_GET_RLIMIT
#define __ARCH_WANT_TIME32_SYSCALLS
#define __ARCH_WANT_SYS_CLONE3
#define __ARCH_WANT_MEMFD_SECRET
#include <asm-generic/unistd.h>
`;
const headers = {
  x86_64: '#include <asm/unistd_64.h>',
  x86: '#include <asm/unistd_32.h>',
  x32: '#define __X32_SYSCALL_BIT 0\n#include <asm/unistd_x32.h>',
  aarch64: arm64,
};

function numbersOf(source) {
  const macros = execFileSync('cc', ['-E', '-dM', '-'], { input: source, encoding: 'utf8' });
  const values = new Map(
    [...macros.matchAll(/^#define (__NR\w*) (.+)$/gm)].map(([, name = '', value]) => [name, value]),
  );
  const resolve = (value) =>
    values.has(value) ? resolve(values.get(value)) : Number(/(\d+)\D*$/.exec(value)?.[1]);
  return [...values.keys()]
    .filter((name) => name.startsWith('__NR_') && !/^__NR_(syscalls|arch_specific_syscall)$/.test(name))
    .map((name) => [name.slice('__NR_'.length), resolve(name)])
    .sort(([, a], [, b]) => a - b);
}

function lines(words) {
  return words.reduce((text, word) => {
    const last = text.length - text.lastIndexOf('\n') - 1;
    return text + (last + 1 + word.length > lineLengthMax ? '\n' : ' ') + word;
  });
}

const tables = Object.entries(headers).map(([arch, source]) => {
  const words = numbersOf(source).map(([name, number]) => `${name}:${number}`);
  return `export const ${arch} = \`\n${lines(words)}\n\`;\n`;
});
mkdirSync(dirname(output), { recursive: true });
writeFileSync(output, `/** Made by deploy/setup/generate-syscalls.mjs. */\n${tables.join('\n')}`);
