/** Reads a service's own certificate from the secrets that its label names. */
import {
  describeError,
  memoized,
  serviceLabels,
  settingsOf,
  stackLabel,
  type ClusterView,
  type Objections,
  type RuleInput,
  type Secret,
  type ServiceSpec,
} from '#libs/model';
import { readSiteCertificate, type SiteCertificate } from '#libs/pki';

/** `source` names the secrets, for messages. */
export type OwnCertificate = { source: string } & ({ certificate: SiteCertificate } | { error: string });

/** Empty if the service lacks the label. */
export function certificateSecretsOf(spec: ServiceSpec): readonly string[] {
  return settingsOf(spec).certificate.secrets ?? [];
}

/** A cache, because parsing takes milliseconds and the certificate loop calls this after every change of a service. */
const readBefore = memoized((_first: Readonly<Secret>) => new Map<string, OwnCertificate>());

/** Undefined if the service lacks the label. */
export function ownCertificateOf(view: ClusterView, spec: ServiceSpec): OwnCertificate | undefined {
  const names = certificateSecretsOf(spec);
  if (names.length === 0) return undefined;
  const source = `secret ${names.join(' and ')}`;
  const missing = names.find((name) => view.secretByName(name) === undefined);
  if (missing !== undefined) return { source, error: missingSecret(view, spec, missing) };
  const secrets = names.map((name) => view.secretByName(name)!);
  const results = readBefore(secrets[0]!);
  const key = secrets.map(({ id, version }) => `${id}@${version}`).join();
  if (!results.has(key)) results.set(key, read(source, secrets));
  return results.get(key);
}

function read(source: string, secrets: readonly Readonly<Secret>[]): OwnCertificate {
  const text = secrets.map(({ spec }) => Buffer.from(spec.Data ?? '', 'base64').toString()).join('\n');
  try {
    return { source, certificate: readSiteCertificate(text) };
  } catch (error) {
    return { source, error: `cannot use the certificate in ${source}: ${describeError(error)}` };
  }
}

function missingSecret(view: ClusterView, spec: ServiceSpec, name: string): string {
  const inStack = `${spec.Labels?.[stackLabel]}_${name}`;
  const advice = view.secretByName(inStack)
    ? `Use the secret's full name, which includes the stack prefix: ${inStack}`
    : `Create it with: cat CHAIN_FILE KEY_FILE | docker secret create ${name} -`;
  return `secret ${name} in the label ${serviceLabels.certificate.secrets.name} does not exist. ${advice}`;
}

export function* certificateRule({ view, spec }: RuleInput): Objections {
  // In a dry run, a secret that is still to be created has no content.
  if (certificateSecretsOf(spec).some((name) => view.secretByName(name)?.spec.Data === '')) return;
  const own = ownCertificateOf(view, spec);
  if (own !== undefined && 'error' in own) yield own.error;
}
