/** Parses `--platform` as Docker does: `linux`, `amd64` or `linux/arm64/v8`, including common aliases. */
import { EnxameError, normalArchitecture } from '#libs/model';
import { hostPlatform, type Platform } from './platform.js';

const systems = new Set(
  'aix android darwin dragonfly freebsd illumos ios js linux nacl netbsd openbsd plan9 solaris windows zos'.split(
    ' ',
  ),
);
const architectures = new Set(
  '386 amd64 arm arm64 arm64be armbe loong64 mips mips64 mips64le mipsle ppc ppc64 ppc64le riscv riscv64 s390 s390x sparc sparc64 wasm'.split(
    ' ',
  ),
);
const partsMax = 3;

export interface PlatformWish {
  /** Accept any operating system. Builds can produce files for other systems without running anything. */
  ofAnySystem?: boolean;
}

/**
 * Returns undefined for an empty string. Throws `invalid-argument` with Docker's message if the text is invalid or
 * names a system that cannot run here.
 */
export function platformOf(text: string, { ofAnySystem = false }: PlatformWish = {}): Platform | undefined {
  if (text === '') return undefined;
  const refuse = (why: string): EnxameError =>
    new EnxameError('invalid-argument', `"${text}": ${why}: invalid argument`);
  const parts = text.toLowerCase().split('/');
  const odd = parts.find((part) => !/^[a-z0-9_.-]+$/.test(part));
  if (odd !== undefined)
    throw refuse(
      `"${odd}" is an invalid component of "${text}": platform specifier component must match "^[A-Za-z0-9_.-]+$"`,
    );
  if (parts.length > partsMax) throw refuse('cannot parse platform specifier');
  const [first = '', second, variant] = parts;
  if (second === undefined) {
    if (architectures.has(normalArchitecture(first)))
      return { os: 'linux', architecture: normalArchitecture(first) };
    if (!systems.has(first) && first !== 'macos') throw refuse('unknown operating system or architecture');
  }
  const os = first === 'macos' ? 'darwin' : first;
  if (os !== 'linux' && !ofAnySystem)
    throw new EnxameError('invalid-argument', `operating system is not supported: ${os}`);
  if (second === undefined) return { ...hostPlatform(), os };
  return { os, architecture: normalArchitecture(second), ...(variant === undefined ? {} : { variant }) };
}
