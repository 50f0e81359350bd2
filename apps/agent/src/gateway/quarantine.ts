/** Leaves out a route or a certificate that HAProxy has refused, so that one mistake does not block all later changes. Pure. */
import { filesOf, gatewayFiles, routeOfBackend, type RoutesItem } from '#libs/gateway';
import type { CertificateItem } from '#libs/model';
import type { GatewayAssignment } from './assignment.js';
import { certificateFile, type Configuration } from './gateway-folder.js';

/** Items are tracked by object identity, so a changed item is tried again. */
export class Quarantine {
  readonly #routes = new WeakMap<RoutesItem, { replacement: RoutesItem; errors: string[] }>();
  readonly #certificates = new WeakMap<CertificateItem, string>();

  /** Quarantines the item that the alert names. Returns false if it names nothing that can be left out. */
  blame(alert: string, refused: Configuration, { routes }: GatewayAssignment): boolean {
    const certificate = [...refused.certificates.values()].find((item) =>
      alert.includes(`'${certificateFile(item)}'`),
    );
    if (certificate !== undefined) {
      const name = certificate.names[0] ?? 'unknown names';
      this.#certificates.set(certificate, `HAProxy refused the certificate for ${name}: ${alert}`);
      return true;
    }
    const line = Number(/\.cfg:(\d+)\]/.exec(alert)?.[1] ?? 0);
    const lines = filesOf(refused.state).get(gatewayFiles.config)!.split('\n', line);
    const [, backend = ''] = lines.findLast((text) => /^\w/.test(text))?.split(' ') ?? [];
    const name = routeOfBackend(backend)?.route;
    const item = routes.find((each) => each.routes.some((route) => route.name === name));
    if (item === undefined) return false;
    const { replacement, errors } = this.#routes.get(item) ?? { replacement: item, errors: [] };
    // Close the route instead of removing it, so that its requests cannot reach another route, which may have no
    // password.
    const closed = replacement.routes.map((route) =>
      route.name === name ? { ...route, isClosed: true as const } : route,
    );
    this.#routes.set(item, {
      replacement: { ...item, routes: closed },
      errors: [...errors, `HAProxy refused route ${name}: ${alert}`],
    });
    return true;
  }

  filter({ routes, certificates }: GatewayAssignment): Pick<GatewayAssignment, 'routes' | 'certificates'> & {
    errors: string[];
  } {
    return {
      routes: routes.map((item) => this.#routes.get(item)?.replacement ?? item),
      certificates: certificates.filter((item) => !this.#certificates.has(item)),
      errors: [
        ...routes.flatMap((item) => this.#routes.get(item)?.errors ?? []),
        ...certificates.flatMap((item) => this.#certificates.get(item) ?? []),
      ],
    };
  }
}
