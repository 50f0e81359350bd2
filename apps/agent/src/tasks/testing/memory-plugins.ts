import { EnxameError, type ServiceId } from '#libs/model';
import type { TaskWorkerOptions } from '../task-worker.js';

/** `installed` has the plugins of services, and whether they are enabled. */
export function memoryPlugins() {
  const installed = new Map<ServiceId, boolean>();
  let pluginsChanged = (): void => undefined;
  const plugins: TaskWorkerOptions['plugins'] = {
    install: async (serviceId, { remote }) => {
      if (remote === 'broken') throw new EnxameError('not-found', 'no such plugin');
      installed.set(serviceId, false);
    },
    enable: async (serviceId, isWanted) => void installed.set(serviceId, isWanted),
    isEnabled: (serviceId) => installed.get(serviceId),
    keepOnly: async (services) => {
      for (const id of installed.keys()) if (!services.has(id)) installed.delete(id);
    },
    watch: (listener) => {
      pluginsChanged = listener;
      return () => undefined;
    },
  };
  return { plugins, installed, pluginsChanged: () => pluginsChanged() };
}
