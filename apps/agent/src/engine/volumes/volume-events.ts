/** The events of volumes. */
import type { ContainerRuntime } from '#libs/runtime';
import type { EngineNotice, Notify } from '../events/notices.js';

export function volumeNotice(
  action: string,
  { name, driver = 'local' }: { name: string; driver?: string },
  attributes?: Record<string, string>,
): EngineNotice {
  return { type: 'volume', action, id: name, attributes: { driver, ...attributes } };
}

/** Emits `mount` and `unmount` when a container starts or exits. Returns a function that unsubscribes. */
export function watchVolumeUse(runtime: Pick<ContainerRuntime, 'watch' | 'get'>, notify: Notify): () => void {
  return runtime.watch(({ type, id: container }) => {
    if (type !== 'start' && type !== 'die') return;
    for (const mount of runtime.get(container)?.config.mounts ?? []) {
      if (mount.type !== 'volume') continue;
      const { target: destination, propagation = '', readOnly } = mount;
      const details = { destination, propagation, 'read/write': String(!readOnly) };
      notify(
        type === 'start'
          ? volumeNotice('mount', mount, { container, ...details })
          : volumeNotice('unmount', mount, { container }),
      );
    }
  });
}
