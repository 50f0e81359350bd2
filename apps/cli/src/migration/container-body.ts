/**
 * Converts a container's `docker inspect` output into the body of a `POST /containers/create` that recreates it. Pure.
 */
import type { Container, Endpoint } from './facts.js';

/** `nameOf` returns the name of another container, given its ID. */
export function containerBody(container: Container, image: string, nameOf: (id: string) => string): object {
  const { Id, Config, HostConfig } = container;
  const shortId = Id.slice(0, 12);
  const { Hostname, ...config } = Config;
  const { Runtime, VolumesFrom: _, ...host } = HostConfig;
  const namespace = (mode = ''): string =>
    mode.startsWith('container:') ? `container:${nameOf(mode.slice('container:'.length))}` : mode;
  const mounts = HostConfig.Mounts?.map((mount) => {
    const isNameless = mount.Type === 'volume' && !mount.Source;
    const name = container.Mounts.find(({ Destination }) => Destination === mount.Target)?.Name;
    return isNameless && name !== undefined ? { ...mount, Source: name } : mount;
  });
  return {
    ...config,
    ...(Hostname === shortId ? {} : { Hostname }),
    Image: image,
    HostConfig: {
      ...host,
      // runc is Docker's default runtime. Drop it, so that Enxame uses its own.
      ...(Runtime === undefined || Runtime === 'runc' ? {} : { Runtime }),
      NetworkMode: namespace(HostConfig.NetworkMode),
      PidMode: namespace(HostConfig.PidMode),
      IpcMode: namespace(HostConfig.IpcMode),
      Binds: [...(HostConfig.Binds ?? []), ...namelessVolumes(container)],
      ...(mounts === undefined ? {} : { Mounts: mounts }),
    },
    NetworkingConfig: { EndpointsConfig: endpoints(container, shortId) },
  };
}

/**
 * Returns binds for the volumes of `-v /data`, the image and `--volumes-from`. Their names appear only in `Mounts`, not
 * in `HostConfig`.
 */
function namelessVolumes({ Mounts, HostConfig }: Container): string[] {
  const places = new Set([
    ...(HostConfig.Binds ?? []).map((bind) => bind.split(':')[1]),
    ...(HostConfig.Mounts ?? []).map(({ Target }) => Target),
  ]);
  return Mounts.filter(
    ({ Type, Destination }) => (Type === 'volume' || Type === 'bind') && !places.has(Destination),
  ).map(
    ({ Type, Name, Source, Destination, RW }) =>
      `${Type === 'volume' ? Name : Source}:${Destination}${RW ? '' : ':ro'}`,
  );
}

function endpoints({ HostConfig, NetworkSettings }: Container, shortId: string): Record<string, Endpoint> {
  const isOwn = !/^(host|none|container:.*)$/.test(HostConfig.NetworkMode);
  const shown = Object.entries(NetworkSettings.Networks).filter(([name]) => isOwn && name !== 'bridge');
  return Object.fromEntries(
    shown.map(([name, { IPAMConfig, Links, Aliases, DriverOpts }]) => [
      name,
      {
        ...(IPAMConfig ? { IPAMConfig } : {}),
        ...(Links ? { Links } : {}),
        ...(DriverOpts ? { DriverOpts } : {}),
        Aliases: (Aliases ?? []).filter((alias) => alias !== shortId),
      },
    ]),
  );
}
