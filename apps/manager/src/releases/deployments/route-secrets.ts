/** The secrets that gateways read. A new content applies at once, and no service changes for it. Pure. */
import { invalidArgument, routeSecretsOf, settingsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import { certificateSecretsOf, ownCertificateOf } from '../../traffic/certificates/own-certificate.js';
import { requireUsablePasswords } from '../../objects/secrets-and-configs/password-file.js';

const isRenewed = (before: ClusterView, view: ClusterView, name: string): boolean =>
  before.secretByName(name)?.id !== view.secretByName(name)?.id;

/** Throws if a gateway cannot use what the deployment has brought. `view` has its secrets. */
export function requireUsableSecrets(before: ClusterView, view: ClusterView, spec: ServiceSpec): void {
  const passwords = view.secretByName(settingsOf(spec).http.auth ?? '')?.spec;
  if (passwords && isRenewed(before, view, passwords.Name)) requireUsablePasswords(spec, passwords);
  if (!certificateSecretsOf(spec).some((name) => isRenewed(before, view, name))) return;
  const own = ownCertificateOf(view, spec)!;
  if ('error' in own) throw invalidArgument(`service ${spec.Name}: ${own.error}`);
}

export const routeSecretNotes = (
  before: ClusterView,
  view: ClusterView,
  specs: readonly ServiceSpec[],
): string[] =>
  [...new Set(specs.flatMap(routeSecretsOf))]
    .filter((name) => before.secretByName(name) && isRenewed(before, view, name))
    .map((name) => `The secret ${name} gets new content.`);
