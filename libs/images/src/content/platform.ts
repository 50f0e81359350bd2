/** Chooses the image for this machine from a multi-platform one. */
import { normalArchitecture } from '#libs/model';

export interface Platform {
  architecture: string;
  os: string;
  variant?: string;
}

/** Maps Node's architecture names to Go's, which image manifests use. */
const architectureNames: Partial<Record<NodeJS.Architecture, string>> = {
  x64: 'amd64',
  arm64: 'arm64',
  arm: 'arm',
  ia32: '386',
  ppc64: 'ppc64le',
  riscv64: 'riscv64',
  s390x: 's390x',
};

export function hostPlatform(): Platform {
  return { os: 'linux', architecture: architectureNames[process.arch] ?? process.arch };
}

/** Returns true if an image runs on the platform. An image without a variant fits all variants. */
export function fitsPlatform(image: Platform, wanted: Platform): boolean {
  if (!isSameMachine(image, wanted)) return false;
  return isGeneric(wanted) || isGeneric(image) || variantOf(image) === variantOf(wanted);
}

/** Compares system and architecture. Accepts the kernel's names (`x86_64`, `aarch64`), which some build tools write. */
function isSameMachine(a: Platform, b: Platform): boolean {
  return a.os === b.os && normalArchitecture(a.architecture) === normalArchitecture(b.architecture);
}

/** `7` is `v7`. */
function variantOf(platform: Platform | undefined): string | undefined {
  return platform?.variant?.replace(/^\d/, 'v$&');
}

export function platformText({ os, architecture, variant }: Platform): string {
  return [os, architecture, variant].filter((part) => part !== undefined && part !== '').join('/');
}

/**
 * Chooses a candidate for the platform. Prefers the requested variant, then the generic one (amd64 without v2 or v3),
 * then the first that fits.
 */
export function choosePlatform<T extends { platform?: Platform }>(
  candidates: readonly T[],
  wanted: Platform,
): T | undefined {
  const fitting = candidates.filter(
    ({ platform }) => platform !== undefined && isSameMachine(platform, wanted),
  );
  return (
    fitting.find(
      ({ platform }) => wanted.variant !== undefined && variantOf(platform) === variantOf(wanted),
    ) ??
    fitting.find(({ platform }) => isGeneric(platform)) ??
    fitting[0]
  );
}

function isGeneric(platform: Platform | undefined): boolean {
  return ['', 'v1', 'v8'].includes(variantOf(platform) ?? '');
}
