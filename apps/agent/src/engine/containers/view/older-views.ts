/** Adapts a container's inspect document for clients of older API versions. */
import { isUserDefined } from '../../networks/container-interfaces.js';

const shortIdLength = 12;

interface ShownContainer {
  Id?: string;
  Config?: { Hostname?: string };
  NetworkSettings?: { Networks?: Record<string, { Aliases?: string[] | null }> };
}

/**
 * Before API 1.45, the aliases on user-defined networks included the container's short ID and hostname. They are now in
 * `DNSNames`.
 */
export function forOlderClient(container: object, [, minor]: readonly [number, number]): object {
  const { Id: id = '', Config: config, NetworkSettings: settings } = container as ShownContainer;
  if (minor >= 45 || settings?.Networks === undefined) return container;
  const own = [id.slice(0, shortIdLength), config?.Hostname ?? ''].filter((name) => name !== '');
  const networks = Object.entries(settings.Networks).map(([name, endpoint]) => [
    name,
    isUserDefined(name)
      ? { ...endpoint, Aliases: [...new Set([...(endpoint.Aliases ?? []), ...own])] }
      : endpoint,
  ]);
  return { ...container, NetworkSettings: { ...settings, Networks: Object.fromEntries(networks) } };
}
