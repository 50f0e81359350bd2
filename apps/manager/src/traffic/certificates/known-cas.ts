/** Classifies a CA by the URL of its ACME directory. Pure. */
import type { Certificate } from './certificate-tables.js';

/** The placeholder directory of a certificate that another ACME client ordered. */
export const importedDirectory = 'imported';

const publicDomains = /\.(letsencrypt\.org|zerossl\.com|pki\.goog|ssl\.com|actalis\.com)$/;

/** Browsers trust a `public` CA, but not its `staging` environment. Any other CA counts as `private`. */
export function kindOfCa(directory: string): 'public' | 'staging' | 'private' {
  const host = URL.canParse(directory) ? new URL(directory).hostname : '';
  if (!publicDomains.test(host)) return 'private';
  return /\b(staging|test|try)\b/.test(host) ? 'staging' : 'public';
}

/** Returns true if the certificate came from `directory` or was imported. Other certificates are replaced at once. */
export function suitsDirectory({ acme }: Pick<Certificate, 'acme'>, directory: string): boolean {
  return acme?.directory === directory || acme?.directory === importedDirectory;
}

/** The names whose visitors may get a warning once their certificates come from `directory`. */
export function namesAtRisk(
  certificates: Iterable<Readonly<Certificate>>,
  directory: string,
  nowMs: number,
): string[] {
  if (kindOfCa(directory) === 'public') return [];
  return [...certificates]
    .flatMap(({ acme, notAfterMs }) => (acme && nowMs < notAfterMs ? [acme] : []))
    .filter((acme) => acme.directory !== directory && kindOfCa(acme.directory) !== 'staging')
    .map(({ name }) => name)
    .sort();
}
